namespace Quorate.Raft.Messages;

/// <summary>
/// A cluster configuration as it is sent and stored (spec 08 §12.1). The format also has fields for joint consensus, which
/// neither etcd nor Quorate uses.
/// </summary>
internal sealed record ConfState
{
    public static readonly ConfState Empty = new();

    public IReadOnlyList<ulong> Voters { get; init; } = [];

    public IReadOnlyList<ulong> Learners { get; init; } = [];

    public IReadOnlyList<ulong> VotersOutgoing { get; init; } = [];

    /// <summary>Outgoing voters that become learners when the joint configuration ends.</summary>
    public IReadOnlyList<ulong> LearnersNext { get; init; } = [];

    /// <summary>Whether the leader ends the joint configuration without another request.</summary>
    public bool AutoLeave { get; init; }

    /// <summary>Whether a field for joint consensus is set. The core refuses such a configuration.</summary>
    internal bool IsJoint => VotersOutgoing.Count > 0 || LearnersNext.Count > 0 || AutoLeave;

    /// <summary>Compares the ids as sets, without regard to their order.</summary>
    public bool Equals(ConfState? other) =>
        other is not null && AutoLeave == other.AutoLeave && Same(Voters, other.Voters) && Same(Learners, other.Learners)
        && Same(VotersOutgoing, other.VotersOutgoing) && Same(LearnersNext, other.LearnersNext);

    public override int GetHashCode() => HashCode.Combine(Voters.Count, Learners.Count, VotersOutgoing.Count, AutoLeave);

    public bool Contains(ulong id) => Voters.Contains(id) || Learners.Contains(id);

    internal bool IsOnlyVoter(ulong id) => Voters.Count == 1 && Voters[0] == id;

    public override string ToString() =>
        $"voters=({Hex(Voters)})"
        + (VotersOutgoing.Count > 0 ? $"&&({Hex(VotersOutgoing)})" : "")
        + (Learners.Count > 0 ? $" learners=({Hex(Learners)})" : "")
        + (LearnersNext.Count > 0 ? $" learners_next=({Hex(LearnersNext)})" : "")
        + (AutoLeave ? " autoleave" : "");

    private static string Hex(IReadOnlyList<ulong> ids) => string.Join(' ', ids.Select(id => id.ToString("x")));

    private static bool Same(IReadOnlyList<ulong> one, IReadOnlyList<ulong> other) => one.Order().SequenceEqual(other.Order());
}
