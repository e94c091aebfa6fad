using Grpc.Core;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Requests;

/// <summary>
/// Refuses to add a member that could never take part at its peer URLs. In a cluster of one, adding such a voter would stop all
/// writes, including the one that corrects the mistake.
/// </summary>
internal sealed class AddedUrlCheck(MemberContext local)
{
    /// <summary>How long an addition waits for a response at the new URLs, where a firewall may still drop packets.</summary>
    private static readonly TimeSpan s_answerTime = TimeSpan.FromSeconds(1);

    private readonly MemberOptions _options = local.Options;

    /// <summary>Returns null if the member may be added.</summary>
    public async Task<EtcdException?> FindRefusalAsync(ClusterMember added, CancellationToken cancellation)
    {
        if (await FindOccupantAsync(added, cancellation).ConfigureAwait(false) is { } occupant)
        {
            string urls = string.Join(',', added.PeerUrls);
            return Refusal($"{occupant.Label} already responds at {urls}; give --peer-urls the address of the new member");
        }

        if (added.IsLearner || local.Cluster.Voters is not [var own] || own.Id != local.Id)
        {
            return null;
        }

        bool isOnlyLocal = own.PeerUrls.AreOnLoopback() && await IsOnOtherHostAsync(added, cancellation).ConfigureAwait(false);
        if (!isOnlyLocal && !await HasLeftAsync(own, cancellation).ConfigureAwait(false))
        {
            return null;
        }

        string update = $"etcdctl member update {own.HexId} --peer-urls=";
        string remedy = isOnlyLocal && _options.PeerUrls.AreOnLoopback()
            ? $"restart {_options.Name} with a URL that other hosts reach in --listen-peer-urls and "
                + $"--initial-advertise-peer-urls, and run `{update}URL`"
            : $"run `{update}{string.Join(',', _options.PeerUrls)}`";
        return Refusal($"the new member could not reach {own.Label}; first {remedy}");
    }

    private static EtcdException Refusal(string reason) => new(StatusCode.FailedPrecondition, $"etcdserver: {reason}");

    /// <summary>
    /// Returns the member of this cluster that responds at the URLs of the added one, as at a second address of its host. A Go
    /// member does not say who it is, and may be one that was just removed, so it does not count. A URL that the cluster stores
    /// already is left to etcd's error, which scripts expect.
    /// </summary>
    private async Task<ClusterMember?> FindOccupantAsync(ClusterMember added, CancellationToken cancellation)
    {
        if (local.Cluster.Sorted.Any(member => member.IsAtAnyOf(added.PeerUrls)))
        {
            return null;
        }

        RemoteCluster? answer = await local.Transport.AskAsync(added.PeerUrls, cancellation, s_answerTime,
            accepts: told => told.IsOf(local.ClusterId, local.Lineage)).ConfigureAwait(false);
        return answer?.Sender is { } sender ? local.Cluster.Members.GetValueOrDefault(sender.Id) : null;
    }

    private async Task<bool> IsOnOtherHostAsync(ClusterMember added, CancellationToken cancellation) =>
        !added.PeerUrls.AreOnLoopback() && !added.PeerUrls.Select(HostOf).Intersect(_options.PeerUrls.Select(HostOf)).Any()
        && !await _options.IsOnThisHost(added.PeerUrls, cancellation).ConfigureAwait(false);

    /// <summary>
    /// Whether this member was moved or restored to another address. That takes two signs. Its flag alone may be outdated after a
    /// <c>member update</c>, and behind NAT it may be unable to call itself at a URL that works for others.
    /// </summary>
    private async Task<bool> HasLeftAsync(ClusterMember own, CancellationToken cancellation) =>
        _options.HasExplicitPeerUrls && !own.IsAtAnyOf(_options.PeerUrls)
        && !(await local.AskAsync(own, cancellation).ConfigureAwait(false)).IsOurs;

    private static string HostOf(string url) => url[..Math.Max(url.LastIndexOf(':'), 0)];
}
