using Quorate.Protocol.Verdicts;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication;

/// <summary>Asks peers for /members. Nothing is cached, because safety checks depend on the responses.</summary>
internal static class PeerQuestions
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(2);

    /// <summary>Returns the first response, or null. It asks at all URLs at once, so that a dead one delays nothing.</summary>
    public static async Task<RemoteCluster?> AskAsync(this IPeerTransport transport, IReadOnlyList<string> urls,
        CancellationToken cancellation, TimeSpan? timeout = null)
    {
        List<Task<RemoteCluster?>> asked =
            [.. urls.Select(url => transport.GetClusterAsync([url], timeout ?? s_timeout, cancellation))];
        RemoteCluster? answer = null;
        while (answer is null && asked.Count > 0)
        {
            Task<RemoteCluster?> first = await Task.WhenAny(asked).ConfigureAwait(false);
            asked.Remove(first);
            answer = await first.ConfigureAwait(false);
        }

        return answer;
    }

    public static async Task<PeerAnswer> AskAsync(this MemberContext local, ClusterMember peer, CancellationToken cancellation)
    {
        RemoteCluster? answer = await local.Transport.AskAsync(peer.PeerUrls, cancellation).ConfigureAwait(false);
        return new PeerAnswer(peer, answer, answer?.IsOf(local.ClusterId, local.History) == true);
    }

    /// <summary>Returns the bytes that the disks of a quorum can take; the maximum if a quorum of others is not low.</summary>
    public static async Task<long> SpareOfQuorumAsync(this MemberContext local)
    {
        ClusterMember[] voters = local.Cluster.Voters;
        PeerAnswer[] peers =
            await local.AskOthersAsync(voters.Where(each => local.IsConnected(each.Id)), local.Ending).ConfigureAwait(false);
        long own = local.Disk.Spare;
        return peers.Select(peer => peer.Cluster is { } told ? told.SpareBytes ?? long.MaxValue : own)
            .Append(local.IsLearner ? 0 : own).OrderDescending().Take(Majority.Of(voters.Length)).Last();
    }

    /// <summary>Asks these members at once, except for the local one.</summary>
    public static Task<PeerAnswer[]> AskOthersAsync(this MemberContext local, IEnumerable<ClusterMember> members,
        CancellationToken cancellation) =>
        Task.WhenAll(members.Where(each => each.Id != local.Id).Select(peer => local.AskAsync(peer, cancellation)));
}
