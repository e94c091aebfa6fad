using Quorate.Server.Membership;

namespace Quorate.Replication.Membership;

/// <summary>
/// A running voter and the member that takes over its seat. For a moment both vote, and any later leader must be able to tell
/// that from a cluster that an operator has grown. So the low 40 bits of the successor's id are a hash of the predecessor and of
/// all voters before the promotion. Every member replicates that, and it loses its meaning with any other change of the voters.
/// </summary>
internal sealed record Succession(ClusterMember Predecessor, ClusterMember Successor)
{
    private const ulong Mask = (1UL << 40) - 1;

    /// <summary>Does not depend on the order.</summary>
    public static ulong DigestOf(IEnumerable<ClusterMember> members) =>
        members.Where(member => !member.IsLearner).Aggregate(0UL, (digest, voter) => digest ^ Mix(voter.Id));

    /// <param name="fresh">An ordinary new id, whose high bits tell the attempts apart.</param>
    public static ulong IdAfter(ClusterView view, ulong predecessor, ulong fresh) =>
        (fresh & ~Mask) | TagOf(DigestOf(view.Members.Values), predecessor);

    /// <summary>Returns the voter whose seat a member was added for, if the other voters are still the same.</summary>
    public static ClusterMember? PredecessorOf(ClusterView view, ulong successor) =>
        Array.Find(view.Voters, voter => Follows(view.Sorted, successor, voter.Id));

    /// <summary>Returns the succession in which both members vote; null if there is none.</summary>
    public static Succession? FindOpen(ClusterView view) => view.Voters
        .Select(voter => PredecessorOf(view, voter.Id) is { } predecessor ? new Succession(predecessor, voter) : null)
        .FirstOrDefault(open => open is not null);

    /// <summary>Whether a voter has a successor that votes, in a list from just before or after its removal.</summary>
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
