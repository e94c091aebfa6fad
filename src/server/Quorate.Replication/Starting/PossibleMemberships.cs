using Quorate.Raft.Messages;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Starting;

/// <summary>
/// The memberships that may be in force according to one log. A change after the commit index may have taken effect elsewhere,
/// or may have been overwritten.
/// </summary>
/// <param name="Views">
/// The membership at the commit index, followed by the membership after each later change, each with its index. The last one also
/// has the names and client URLs that members have published in entries which are not in the database yet.
/// </param>
/// <param name="FormerVoters">
/// The voters before the last committed entry, if that entry is a membership change and not one of the cluster's initial entries;
/// otherwise null. A leader counts majorities of these until it has applied the change.
/// </param>
internal sealed record PossibleMemberships(IReadOnlyList<(ulong Index, ClusterView View)> Views,
    IReadOnlyList<ulong>? FormerVoters)
{
    /// <summary>
    /// The term of the initial entries of a new cluster. They are written at the first start, and elected leaders have higher
    /// terms.
    /// </summary>
    private const ulong FoundingTerm = 1;

    /// <param name="cluster">
    /// The membership at the index <paramref name="applied"/>. This method applies all later changes to it.
    /// </param>
    public static PossibleMemberships Replay(ClusterStore cluster, IReadOnlyList<Entry> entries, ulong applied, ulong commit)
    {
        List<(ulong Index, ClusterView View)> views = [(commit, cluster.View)];
        foreach (Entry entry in entries.Where(entry => entry.Index > applied))
        {
            if (Apply(cluster, entry) && entry.Index > commit)
            {
                views.Add((entry.Index, cluster.View));
            }

            views[^1] = (views[^1].Index, cluster.View);
        }

        IEnumerable<Entry> last = entries.Where(entry => entry.Index == commit && entry.Type == EntryType.ConfChange
            && entry.Term > FoundingTerm);
        return new PossibleMemberships(views,
            last.Select(entry => VotersBefore(RaftWire.DecodeConfChange(entry.Data), views[0].View)).FirstOrDefault());
    }

    /// <summary>
    /// Applies an entry to the membership. Returns true if it is a valid configuration change, and false for all others,
    /// including those that only publish a member's name and client URLs.
    /// </summary>
    private static bool Apply(ClusterStore cluster, Entry entry)
    {
        if (entry.Type != EntryType.ConfChange)
        {
            if (EntryPayload.ReadMembership(entry.Data)?.ClusterMemberAttrSet is { MemberAttributes: { } attributes } published)
            {
                cluster.SetAttributes(published.MemberID, attributes.Name, [.. attributes.ClientUrls]);
            }

            return false;
        }

        ConfChange change = RaftWire.DecodeConfChange(entry.Data);
        if (cluster.Validate(change, out ClusterMember? member, out bool isPromotion) is not null)
        {
            return false;
        }

        cluster.Apply(change, member, isPromotion);
        return true;
    }

    private static IReadOnlyList<ulong> VotersBefore(ConfChange change, ClusterView after)
    {
        IReadOnlyList<ulong> voters = after.ToConfState().Voters;
        return change.Type switch
        {
            ConfChangeType.RemoveNode => [.. voters.Union([change.NodeId])],
            ConfChangeType.AddNode => [.. voters.Except([change.NodeId])],
            _ => voters,
        };
    }
}
