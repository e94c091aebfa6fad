namespace Quorate.Replication.Membership;

/// <summary>A running voter and the member that replaces it.</summary>
/// <remarks>
/// The successor is promoted before the predecessor is removed, so for a moment both are voters. If the leader changes then, the
/// new leader must finish the removal, but it must not remove anybody from a cluster that an operator has enlarged on purpose.
/// The successor's id tells the two cases apart: its low 40 bits are a hash of the predecessor's id and of the ids of all voters
/// before the promotion. Every member knows the ids, so nothing else has to be stored. After any other change of the voters, the
/// hash no longer matches, and the handover is void.
/// </remarks>
internal sealed record SeatHandover(ClusterMember Predecessor, ClusterMember Successor)
{
    private const ulong Mask = (1UL << 40) - 1;

    /// <summary>Returns a hash of the ids of the voters among the members. It does not depend on their order.</summary>
    public static ulong DigestOf(IEnumerable<ClusterMember> members) =>
        members.Where(member => !member.IsLearner).Aggregate(0UL, (digest, voter) => digest ^ Mix(voter.Id));

    /// <summary>Returns an id that marks a new member as the successor of a voter.</summary>
    /// <param name="fresh">
    /// An ordinary new member id. Its high bits are kept, so that repeated attempts to replace the same voter get different ids.
    /// </param>
    public static ulong IdAfter(ClusterView view, ulong predecessor, ulong fresh) =>
        (fresh & ~Mask) | TagOf(DigestOf(view.Members.Values), predecessor);

    /// <summary>
    /// Returns the voter that a member was added to replace. Returns null if the member's id marks it as nobody's successor, or
    /// if the voters have changed in another way since it was added.
    /// </summary>
    public static ClusterMember? PredecessorOf(ClusterView view, ulong successor) =>
        Array.Find(view.Voters, voter => Follows(view.Sorted, successor, voter.Id));

    /// <summary>
    /// Returns an unfinished handover, in which the successor is already a voter and the predecessor is not removed yet; null if
    /// there is none.
    /// </summary>
    public static SeatHandover? FindOpen(ClusterView view) => view.Voters
        .Select(voter => PredecessorOf(view, voter.Id) is { } predecessor ? new SeatHandover(predecessor, voter) : null)
        .FirstOrDefault(open => open is not null);

    /// <summary>
    /// Whether the voter with this id has a successor that is a voter already. The list may be from just before or just after the
    /// predecessor's removal.
    /// </summary>
    public static bool HasSuccessor(IReadOnlyList<ClusterMember> members, ulong id) =>
        members.Any(member => !member.IsLearner && Follows(members, member.Id, id));

    private static bool Follows(IReadOnlyList<ClusterMember> members, ulong successor, ulong predecessor)
    {
        ulong others = DigestOf(members.Where(member => member.Id != successor && member.Id != predecessor));
        return successor != predecessor && (successor & Mask) == TagOf(others ^ Mix(predecessor), predecessor);
    }

    private static ulong TagOf(ulong voters, ulong predecessor) => Mix(voters ^ predecessor) & Mask;

    /// <summary>The finalizer of SplitMix64. Members of all releases must agree on it.</summary>
    private static ulong Mix(ulong value)
    {
        value = unchecked((value ^ (value >> 30)) * 0xbf58476d1ce4e5b9);
        value = unchecked((value ^ (value >> 27)) * 0x94d049bb133111eb);
        return value ^ (value >> 31);
    }
}
