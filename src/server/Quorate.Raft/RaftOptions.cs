using Quorate.Raft.Messages;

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

    /// <summary>
    /// The maximum payload of unapplied proposals on a leader, in bytes; 0 for no limit. Further proposals are dropped.
    /// </summary>
    public ulong MaxUncommittedSize { get; init; }

    /// <summary>The maximum number of unacknowledged append messages to one member.</summary>
    public int MaxInflightMessages { get; init; } = 512;

    /// <summary>The maximum size of unacknowledged append messages to one member, in bytes; 0 for no limit.</summary>
    public ulong MaxInflightBytes { get; init; }

    public bool CheckQuorum { get; init; } = true;

    public bool PreVote { get; init; } = true;

    public bool DisableProposalForwarding { get; init; }

    /// <summary>
    /// Makes the leader accept configuration changes without checks. For hosts that check changes when they apply them.
    /// </summary>
    public bool DisableConfChangeValidation { get; init; }

    /// <summary>
    /// Makes the leader answer reads without asking a quorum. This is correct only if clock drift is bounded (Raft thesis
    /// §6.4.1); etcd never does it.
    /// </summary>
    public bool LeaseBasedReads { get; init; }

    /// <summary>Makes a leader step down at once when it is removed or becomes a learner.</summary>
    public bool StepDownOnRemoval { get; init; }

    /// <summary>
    /// Makes a leader transfer its leadership if its disk has not acknowledged an append for one election timeout while a
    /// majority has much faster disks. One of that majority succeeds it. The other members cannot detect the stalled disk,
    /// because the leader still sends heartbeats. The option also makes a follower tell its leader when it has nothing to write
    /// or apply, from which the leader can see that its entries do not arrive.
    /// </summary>
    public bool HandsOverWhenStalled { get; init; }

    /// <summary>
    /// Makes elections wait for slow disks: the election timer stands still while this member's vote is being written, and the
    /// timeout grows with the time that votes have taken. Without this option, no election succeeds if a sync takes longer than
    /// the timeout.
    /// </summary>
    public bool WaitsForSlowVotes { get; init; }

    /// <summary>
    /// Makes a leader append nothing after the entry that removes it. Until the other members know that the removal is committed,
    /// they may need the removed leader's vote, and a member votes only for candidates whose log is at least as up to date as its
    /// own. With further entries, the removed leader could refuse them all.
    /// </summary>
    public bool StopsAtOwnRemoval { get; init; }

    /// <summary>
    /// Makes a follower leave out the response to an append that only brings a higher commit index, if it would repeat the last
    /// response. Under light load, this saves a quarter of all messages. If that last response was lost, the leader sends another
    /// append after the next heartbeat; that one brings nothing new, and is answered.
    /// </summary>
    public bool OmitsRepeatedResponses { get; init; }

    /// <summary>
    /// Makes a follower name its term when it asks for a read index, in the field <see cref="Message.LogTerm"/>, which etcd
    /// ignores there. If the follower and the leader are a quorum, the leader then needs no round of heartbeats.
    /// </summary>
    public bool ConfirmsOwnReads { get; init; }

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
        Require(CheckQuorum || !LeaseBasedReads, "CheckQuorum must be enabled when ReadOnlyOption is ReadOnlyLeaseBased");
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
