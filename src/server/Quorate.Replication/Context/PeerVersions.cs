using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Context;

/// <summary>Asks the other members which version of etcd they run.</summary>
internal sealed class PeerVersions(MemberContext local)
{
    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private bool _hasSeen34;

    /// <summary>
    /// Whether some members may run etcd 3.4. Before the cluster version is decided, the versions that peers have reported answer
    /// that; in a new cluster, a member asks them before it serves clients.
    /// </summary>
    public bool KnowsMembersOf34 => local.Cluster.IsAtLeast(4) ? local.Cluster.HasMembersOf34 : _hasSeen34;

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
    public Task<PeerVersion?[]> GetAllAsync(ClusterView view) => Task.WhenAll(OthersOf(view).Select(AskAsync));

    /// <summary>
    /// Whether every other member can apply the entry that ends a downgrade. Go etcd 3.4 crashes at it, again at each start
    /// (spec 04 §1). Once the cluster version is 3.4, a member that does not answer may be down to be replaced by one.
    /// </summary>
    public async Task<bool> MayEndDowngradeAsync()
    {
        ClusterView view = local.Cluster;
        return !view.HasMembersOf34
            || (await Task.WhenAll(OthersOf(view).Select(KnowsDowngradesAsync)).ConfigureAwait(false)).All(knows => knows);
    }

    public async Task<PeerVersion?> AskAsync(ClusterMember peer)
    {
        try
        {
            PeerVersion? version = await local.Transport.GetVersionAsync(peer, local.Ending).ConfigureAwait(false);
            if (Is34(version))
            {
                _hasSeen34 = true;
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

    private IEnumerable<ClusterMember> OthersOf(ClusterView view) => view.Sorted.Where(peer => peer.Id != local.Id);

    /// <summary>Quorate applies every kind of entry, whichever version it announces.</summary>
    private async Task<bool> KnowsDowngradesAsync(ClusterMember peer) =>
        await AskAsync(peer).ConfigureAwait(false) is { } version
        && (!Is34(version) || await local.AskAsync(peer, local.Ending).ConfigureAwait(false) is { IsOurs: true, RunsGo: false });
}
