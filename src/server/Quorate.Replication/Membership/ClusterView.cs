using Quorate.Raft.Messages;

namespace Quorate.Replication.Membership;

/// <summary>The membership at one point in time. Immutable.</summary>
/// <param name="Version">
/// The cluster version, such as 3.5. It is null at first, and may be the placeholder 3.0 until the leader knows the versions of
/// all members.
/// </param>
/// <param name="DowngradeTarget">The target version of a pending downgrade; null if there is none.</param>
internal sealed record ClusterView(
    ulong ClusterId,
    IReadOnlyDictionary<ulong, ClusterMember> Members,
    IReadOnlySet<ulong> Removed,
    Version? Version,
    Version? DowngradeTarget)
{
    /// <summary>All members by ascending id.</summary>
    public IReadOnlyList<ClusterMember> Sorted => [.. Members.Values.OrderBy(member => member.Id)];

    /// <summary>
    /// Learners that members of etcd before 3.5.31 and 3.6.12 may take for voters, because their URLs were updated by a change
    /// without the learner flag. Such members would refuse a promotion that the others apply (spec 04 §8.6). An update with the
    /// flag ends the dispute.
    /// </summary>
    internal IReadOnlySet<ulong> DisputedLearners { get; init; } = new HashSet<ulong>();

    /// <summary>The latest <see cref="ReleasedMembers"/>, oldest first.</summary>
    internal IReadOnlyList<ulong> Released { get; init; } = [];

    internal ClusterMember[] Voters => [.. Sorted.Where(member => !member.IsLearner)];

    /// <summary>
    /// The lowest ids of removed members: a sample that is small enough for a report to peers, which use it to recognize related
    /// clusters. Ids are hashes, so later removals seldom displace the lowest ones.
    /// </summary>
    internal IEnumerable<ulong> LowestRemoved => Removed.Order().Take(16);

    public ConfState ToConfState() => new()
    {
        Voters = [.. Sorted.Where(member => !member.IsLearner).Select(member => member.Id)],
        Learners = [.. Sorted.Where(member => member.IsLearner).Select(member => member.Id)],
    };

    internal MemberIdStatus StatusOf(ulong id)
    {
        if (Members.TryGetValue(id, out ClusterMember? member))
        {
            return member.HasPublished ? MemberIdStatus.Started : MemberIdStatus.Added;
        }

        return Removed.Contains(id) ? MemberIdStatus.Removed : MemberIdStatus.Unlisted;
    }

    /// <summary>
    /// Whether the cluster version shows that some members may run etcd 3.4, which applies some entries differently from later
    /// versions. It is false while the version is missing or is the placeholder 3.0, which says nothing about the members.
    /// </summary>
    public bool HasMembersOf34 => Version is { Minor: > 0 and < 5 };

    public bool IsAtLeast(int minor) => Version is not null && Version >= new Version(3, minor);
}
