using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Upkeep.Versions;

/// <summary>Asks the other members which version of etcd they run.</summary>
internal sealed class PeerVersions(MemberContext local)
{
    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;

    /// <summary>
    /// Whether member attributes and the cluster version must be proposed as v2 requests. If that depends on a member that does
    /// not answer, waits for it for two election timeouts, and then returns false.
    /// </summary>
    public async Task<bool> NeedsV2RequestsAsync()
    {
        long start = _time.GetTimestamp();
        while (true)
        {
            ClusterView view = local.Cluster;
            PeerVersion?[] versions = view.IsAtLeast(5) ? [] : await GetAllAsync(view).ConfigureAwait(false);
            bool? isNeeded = ClusterVersionRule.NeedsV2Requests(view.Version, _options.CompatVersion,
                [.. versions.Select(version => version is null ? null : EtcdVersion.ParseMinor(version.Server))]);
            if (isNeeded is not null || _time.GetElapsedTime(start) >= 2 * _options.ElectionTimeout)
            {
                return isNeeded ?? false;
            }

            await _time.PauseAsync(_options.HeartbeatInterval, local.Ending).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the versions of all other members; null for each one that does not answer.</summary>
    public Task<PeerVersion?[]> GetAllAsync(ClusterView view) =>
        Task.WhenAll(view.Sorted.Where(peer => peer.Id != local.Id).Select(AskAsync));

    /// <summary>Whether another member answers now that it runs etcd 3.4 or earlier.</summary>
    public async Task<bool> AnyRuns34Async() => (await GetAllAsync(local.Cluster).ConfigureAwait(false)).Any(Is34);

    public async Task<PeerVersion?> AskAsync(ClusterMember peer)
    {
        try
        {
            PeerVersion? version = await local.Transport.GetVersionAsync(peer, local.Ending).ConfigureAwait(false);
            if (Is34(version))
            {
                local.HasSeenPeerOf34 = true;
            }

            return version;
        }
        catch (Exception error) when (error is HttpRequestException or IOException or OperationCanceledException)
        {
            return null;
        }
    }

    private static bool Is34(PeerVersion? version) =>
        version is not null && EtcdVersion.ParseMinor(version.Server) is { Major: 3, Minor: < 5 };
}
