using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;

namespace Quorate.Replication.Upkeep.Leadership;

/// <summary>
/// Says what to do if a server with another cluster id responds at the URL of a peer. One of the two members has to give up its
/// data directory, and this is advised only for a member which reports that it is blank.
/// </summary>
internal static class OtherClusterAdvice
{
    private const string Flags = "--initial-cluster and --initial-cluster-token";

    public static string For(MemberContext local, ClusterMember peer, RemoteCluster other)
    {
        if (ForBlankPeer(local, peer, other) is { } remedy)
        {
            return remedy;
        }

        if (local.Report().IsBlank)
        {
            return ForBlankSelf(local, string.Join(',', peer.PeerUrls), other);
        }

        return "each of the two may hold the only copy of its keys, so keep both data directories. Check --data-dir on both "
            + "hosts. If it is right, decide which keys you want: see docs/operations/runbooks/lineage-mismatch.md";
    }

    /// <summary>Returns the remedy if the other server is blank and this member's cluster has worked; otherwise null.</summary>
    public static string? ForBlankPeer(MemberContext local, ClusterMember peer, RemoteCluster other)
    {
        if (!other.IsBlank || other.ClusterId == local.ClusterId || !local.Cluster.Sorted.Any(each => each.HasPublished))
        {
            return null;
        }

        string blank = $"the server at {string.Join(',', peer.PeerUrls)} has never stored a key";
        if (peer.HasPublished)
        {
            return $"{blank}, although {peer.Name} has run in this cluster. Correct its --data-dir. If the data of {peer.Name} "
                + "is lost, see docs/operations/runbooks/lost-member.md";
        }

        string flags = peer.IsStarted ? $"the same {Flags} as the others"
            : "--initial-cluster-state=existing and the --initial-cluster that `member add` has printed";
        return $"{blank}, and keeps the cluster of its first start whatever its flags say now. Stop that server, move its data "
            + $"directory away, and start it with {flags}";
    }

    /// <summary>
    /// Returns the remedy for a blank member whose cluster has never formed, and whose --initial-cluster was corrected after its
    /// first start; otherwise null. Without a quorum, "member update" could not store the new URLs.
    /// </summary>
    public static string? ForChangedList(MemberContext local)
    {
        MemberOptions options = local.Options;
        if (options is not { UsesJoin: false, JoinsExisting: false, InitialCluster.Count: > 1 } || !local.IsRestart
            || local.Cluster.Sorted.Any(each => each.HasPublished) || !local.Report().IsBlank
            || UrlsOf(local.Cluster.Sorted).SetEquals(options.InitialCluster.SelectMany(each => each.PeerUrls)))
        {
            return null;
        }

        return "--initial-cluster counts only at the first start, so this member still uses "
            + $"{ListOf(local.Cluster.Sorted)}. It has never stored a key. Stop it, move {StartErrors.Directories(options)} "
            + "away, and start it again";
    }

    private static string ForBlankSelf(MemberContext local, string url, RemoteCluster other)
    {
        MemberOptions options = local.Options;
        const string Blank = "this member has never stored a key";
        ClusterMember? own = other.Members.FirstOrDefault(member => member.IsAtAnyOf(options.PeerUrls));
        if (own is { HasPublished: true })
        {
            return $"{Blank}, but has run in that cluster. To return to it, correct --data-dir. "
                + StartErrors.LostOrCopied(options);
        }

        // A cluster without a leader could not answer "member add". Go etcd does not say whether it has one.
        if (own is null && (other.Report?.KnowsLeader ?? other.Members.Any(member => member.HasPublished)))
        {
            return $"the cluster at {url} was founded with another --initial-cluster, and {Blank}. To join that cluster, "
                + StartErrors.Rejoin(options);
        }

        string restart = $"These flags count only at the first start, and {Blank}. So stop it, move "
            + $"{StartErrors.Directories(options)} away, and start it with";
        if (own is { IsStarted: false })
        {
            return $"the cluster at {url} has added this member, which has started with other {Flags}. {restart} "
                + "--initial-cluster-state=existing and the --initial-cluster that `member add` has printed";
        }

        string difference = UrlsOf(other.Members).SetEquals(UrlsOf(local.Cluster.Sorted))
            ? $"{url} lists the same members, so it was started with another --initial-cluster-token"
            : $"--initial-cluster differs: {url} has {ListOf(other.Members)}, and this member {ListOf(local.Cluster.Sorted)}";
        return $"{difference}. {restart} the same {Flags} as all other members";
    }

    private static HashSet<string> UrlsOf(IEnumerable<ClusterMember> members) => [.. members.SelectMany(each => each.PeerUrls)];

    private static InitialCluster ListOf(IEnumerable<ClusterMember> members) =>
        new([.. members.Select(each => (each.IsStarted ? each.Name : each.HexId, each.PeerUrls))]);
}
