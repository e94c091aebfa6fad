namespace Quorate.Raft;

/// <summary>Settings of the core (spec 08 §2).</summary>
internal sealed record RaftOptions
{
    /// <summary>The id of this member. It must not be 0 or one of the two highest numbers.</summary>
    public required ulong Id { get; init; }

    /// <summary>
    /// The election timeout in ticks: a member campaigns if it has not heard from a leader for a random time between one and two
    /// such timeouts. Must be greater than <see cref="HeartbeatTick"/>.
    /// </summary>
    public int ElectionTick { get; init; } = 10;

    /// <summary>The interval between heartbeats in ticks.</summary>
    public int HeartbeatTick { get; init; } = 1;

    /// <summary>The maximum size of one append message in bytes of encoded entries. A single larger entry is allowed.</summary>
    public ulong MaxSizePerMessage { get; init; } = 1024 * 1024;

    /// <summary>The maximum size of entries that are being applied, in encoded bytes. A single larger entry is allowed.</summary>
    public ulong MaxCommittedSizePerReady { get; init; } = 8 * 1024 * 1024;

    /// <summary>The maximum number of unacknowledged append messages to one member.</summary>
    public int MaxInflightMessages { get; init; } = 512;

    /// <summary>The maximum size of unacknowledged append messages to one member, in bytes; 0 for no limit.</summary>
    public ulong MaxInflightBytes { get; init; }

    /// <summary>Whether a member asks if it could win before it enters a new term (Ongaro's thesis §9.6).</summary>
    public bool PreVote { get; init; } = true;

    /// <summary>The index of the last entry that the host had applied before the start.</summary>
    public ulong Applied { get; init; }

    /// <summary>The source of randomness for election timeouts.</summary>
    public required Random Random { get; init; }

    /// <summary>Receives log lines with etcd's texts; null if they are not needed.</summary>
    public Action<string>? Log { get; init; }

    internal void Validate()
    {
        Require(Id != 0, "cannot use none as id");
        Require(Id < ulong.MaxValue - 1, "cannot use local target as id");
        Require(HeartbeatTick > 0, "heartbeat tick must be greater than 0");
        Require(ElectionTick > HeartbeatTick, "election tick must be greater than heartbeat tick");
        Require(MaxInflightMessages > 0, "max inflight messages must be greater than 0");
        Require(MaxInflightBytes == 0 || MaxInflightBytes >= MaxSizePerMessage, "max inflight bytes must be >= max message size");
    }

    private static void Require(bool condition, string message)
    {
        if (!condition)
        {
            throw new ArgumentException(message);
        }
    }
}
