using Quorate.Replication.Context;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Starting;

/// <summary>
/// Keeps an empty member from bootstrapping while a host of its --initial-cluster serves the keys of another cluster, as when a
/// chart is scaled from one member to three. The new members would be a majority, and serve an empty store to the same clients.
/// </summary>
/// <remarks>
/// Two kinds of clusters are no obstacle: one without keys has nothing to lose, and one in which this host has run before is
/// being rebuilt host by host.
/// </remarks>
internal sealed class OtherClusterWait(MemberOptions options, IPeerTransport transport, MemberLogger log, ulong clusterId)
{
    /// <summary>How long a host must be silent to count as stopped. A restart normally takes less.</summary>
    public static readonly TimeSpan Silence = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan s_logInterval = TimeSpan.FromSeconds(30);

    private readonly TimeProvider _time = options.Time;
    private readonly Dictionary<string, Obstacle> _obstacles = [];
    private long? _lastLogged;

    /// <summary>Takes the latest response at each listed URL, and returns whether the member must wait and ask again.</summary>
    public async Task<bool> MustWaitAsync(IEnumerable<(string Url, RemoteCluster? Answer)> answers,
        CancellationToken cancellation)
    {
        foreach ((string url, RemoteCluster? answer) in answers)
        {
            _obstacles.Remove(url, out Obstacle? before);
            if (answer is null && before is not null && _time.GetElapsedTime(before.Seen) < Silence)
            {
                _obstacles[url] = before with { IsSilent = true };
            }
            else if (answer is not null && await IsObstacleAsync(url, answer, before, cancellation).ConfigureAwait(false))
            {
                _obstacles[url] = new Obstacle(answer, _time.GetTimestamp());
            }
        }

        if (_obstacles.Count > 0 && (_lastLogged is not { } last || _time.GetElapsedTime(last) >= s_logInterval))
        {
            _lastLogged = _time.GetTimestamp();
            (string url, Obstacle first) = _obstacles.First();
            log.Warn("waiting to bootstrap, because a member of --initial-cluster has the data of another cluster",
                ("remote-peer-url", url), ("remote-cluster-id", first.Cluster.ClusterId.ToString("x")),
                ("remedy", "that cluster is unharmed if you stop this member. To join it, add one member at a time: run "
                    + $"`{StartErrors.Add(options)} --learner`, start this member with the settings that this prints, and "
                    + "promote it. To bootstrap a new, empty cluster instead, stop that member or delete its data directory; "
                    + "this one then starts by itself"));
        }

        return _obstacles.Count > 0;
    }

    /// <summary>
    /// The revision comes with a hash of all data, so it is requested only once while the same member responds.
    /// </summary>
    private async Task<bool> IsObstacleAsync(string url, RemoteCluster other, Obstacle? before, CancellationToken cancellation)
    {
        if (other.ClusterId == clusterId || other.HasSeenHost(options.PeerUrls))
        {
            return false;
        }

        ulong id = other.Members.FirstOrDefault(member => member.IsAtAnyOf([url]))?.Id ?? 0;
        return (before is { IsSilent: false } && other.IsOf(before.Cluster.ClusterId, before.Cluster.Lineage))
            || await transport.GetRevisionAsync(new ClusterMember(id, [url], "", [], IsLearner: false), other.ClusterId,
                cancellation).ConfigureAwait(false) != 1;
    }

    private sealed record Obstacle(RemoteCluster Cluster, long Seen, bool IsSilent = false);
}
