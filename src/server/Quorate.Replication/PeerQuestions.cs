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

    /// <summary>Whether a quorum of other voters has free space, so that the cluster can write without this member.</summary>
    public static async Task<bool> OthersHaveSpaceAsync(this MemberContext local)
    {
        ClusterMember[] voters = local.Cluster.Voters;
        PeerAnswer[] peers =
            await local.AskOthersAsync(voters.Where(each => local.IsConnected(each.Id)), local.Ending).ConfigureAwait(false);
        return local.IsLearner || peers.Count(peer => peer.Cluster is { IsDiskLow: false }) >= Majority.Of(voters.Length);
    }

    /// <summary>Asks these members at once, except for the local one.</summary>
    public static Task<PeerAnswer[]> AskOthersAsync(this MemberContext local, IEnumerable<ClusterMember> members,
        CancellationToken cancellation) =>
        Task.WhenAll(members.Where(each => each.Id != local.Id).Select(peer => local.AskAsync(peer, cancellation)));
}
