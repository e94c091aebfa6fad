using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>
/// Keeps an empty member from bootstrapping while a host of its --initial-cluster serves the keys of another cluster, as when a
/// chart is scaled from one member to three. The new members would be a majority, and serve an empty store to the same clients.
/// </summary>
/// <remarks>
/// Two kinds of clusters are no obstacle: one without keys has nothing to lose, and one in which this host has run before is
/// being rebuilt host by host. A host that falls silent remains an obstacle, because it may return with its keys at any time.
/// </remarks>
internal sealed class OtherClusterWait(MemberOptions options, IPeerTransport transport, MemberLogger log, ulong clusterId)
{
    private static readonly TimeSpan s_logInterval = TimeSpan.FromSeconds(30);

    private readonly TimeProvider _time = options.Time;
    private readonly Dictionary<string, Obstacle> _obstacles = [];
    private (long Time, string Remedy)? _lastLine;

    /// <summary>Takes the latest response at each listed URL, and returns whether the member must wait and ask again.</summary>
    public async Task<bool> MustWaitAsync(IEnumerable<(string Url, RemoteCluster? Answer)> answers,
        CancellationToken cancellation)
    {
        foreach ((string url, RemoteCluster? answer) in answers)
        {
            _obstacles.Remove(url, out Obstacle? before);
            if (answer is null && before is not null)
            {
                _obstacles[url] = before with { IsSilent = true };
            }
            else if (answer is not null && await IsObstacleAsync(url, answer, before, cancellation).ConfigureAwait(false))
            {
                _obstacles[url] = new Obstacle(answer);
            }
        }

        if (_obstacles.Count > 0)
        {
            Report();
        }

        return _obstacles.Count > 0;
    }

    private void Report()
    {
        (string url, Obstacle first) = _obstacles.MinBy(each => (each.Value.IsSilent, !ListsThisHost(each.Value)));
        string remedy = first switch
        {
            { IsSilent: true } => "that member does not respond now, and may return with its keys. If it is gone for good, "
                + "restart this member, which then bootstraps a new, empty cluster",
            _ when ListsThisHost(first) =>
                "that cluster already lists this member: start it with --initial-cluster-state=existing",
            _ => "that cluster is unharmed if you stop this member. To join it, add one member at a time: run "
                + $"`{StartErrors.Add(options)} --learner`, start this member with the settings that this prints, and "
                + "promote it. To bootstrap a new, empty cluster instead, stop that member for good, and restart this one",
        };
        if (_lastLine is not { } last || last.Remedy != remedy || _time.GetElapsedTime(last.Time) >= s_logInterval)
        {
            // Start scripts wait for this error to learn that the member does not belong to the running cluster (spec 06 §13).
            _lastLine = (_time.GetTimestamp(), remedy);
            log.Warn("waiting to bootstrap, because a member of --initial-cluster has the data of another cluster",
                ("remote-peer-url", url), ("remote-cluster-id", first.Cluster.ClusterId.ToString("x")),
                ("error", "cluster ID mismatch"), ("remedy", remedy));
        }
    }

    private bool ListsThisHost(Obstacle obstacle) => obstacle.Cluster.Members.Any(member => member.IsAtAnyOf(options.PeerUrls));

    /// <summary>
    /// The revision comes with a hash of all data, so it is requested only once while the same member responds.
    /// </summary>
    private async Task<bool> IsObstacleAsync(string url, RemoteCluster other, Obstacle? before, CancellationToken cancellation)
    {
        if (other.ClusterId == clusterId || other.HasSeenHost(options.PeerUrls))
        {
            return false;
        }

        // A member without a name was added and has not started yet. It lacks only a flag, whether there are keys or not.
        if (other.Members.Any(member => member.Name.Length == 0 && member.IsAtAnyOf(options.PeerUrls)))
        {
            return true;
        }

        ulong id = other.Members.FirstOrDefault(member => member.IsAtAnyOf([url]))?.Id ?? 0;
        return (before is { IsSilent: false } && other.IsOf(before.Cluster.ClusterId, before.Cluster.Lineage))
            || await transport.GetRevisionAsync(new ClusterMember(id, [url], "", [], IsLearner: false), other.ClusterId,
                cancellation).ConfigureAwait(false) != 1;
    }

    private sealed record Obstacle(RemoteCluster Cluster, bool IsSilent = false);
}
