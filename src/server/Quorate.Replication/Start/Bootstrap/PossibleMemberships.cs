using Quorate.Raft.Messages;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>
/// The memberships that may be in force according to one log. A change after the commit index may have taken effect elsewhere,
/// or may have been overwritten.
/// </summary>
/// <param name="Views">
/// The membership at the commit index, followed by the membership after each later change, each with its index. The last one also
/// has the names and client URLs that members have published in entries which are not in the database yet.
/// </param>
internal sealed record PossibleMemberships(IReadOnlyList<(ulong Index, ClusterView View)> Views)
{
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

        return new PossibleMemberships(views);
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
}
