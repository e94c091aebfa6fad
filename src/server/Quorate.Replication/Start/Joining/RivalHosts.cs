using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Start.Joining;

/// <summary>The hosts of the clusters to which this member has given way, as stored in its data directory.</summary>
internal sealed class RivalHosts(JoinSettings settings, MemberOptions options, IJoinNetwork network)
{
    /// <summary>A refused member may be restarted for months, while the other cluster keeps replacing its hosts.</summary>
    private const int MaxHosts = 9;

    private const string PeerPrefix = "peer ";

    private readonly MarkerFile _file = options.Record.Rival;

    public bool Exist => _file.Exists;

    private IEnumerable<Host> Stored => _file.Read().Chunk(3).Where(lines => lines.Length == 3)
        .Select(lines => new Host(lines[0], lines[1], lines[2]));

    /// <summary>Earlier hosts stay recorded, because one that is silent now may be rebooting.</summary>
    public void Add(IEnumerable<EndpointResult<HostState>> rivals) => new MemberLogger(options.Log).TryStore(Fences.NotStored,
        () => _file.Update([.. rivals.SelectMany(HostsOf).Concat(Stored).DistinctBy(host => (host.Url, host.Address))
            .Take(MaxHosts).SelectMany(host => new[] { host.Url, host.Address, host.Cluster })]));

    public void Forget() => _file.Delete();

    /// <summary>
    /// Returns an error if a recorded host is silent or still has a rival's data, so that a cold start could hide acknowledged
    /// writes; otherwise null. A host no longer counts once its URL is taken out of --join.
    /// </summary>
    public async Task<BootstrapException?> FindAsync(HostState own, EndpointResult<HostState>[] seen,
        Func<JoinEndpoint, Task<HostState>> ask, CancellationToken cancellation)
    {
        // A refused --force-new-cluster records this member's own cluster, which is no rival once the flag is removed.
        string[] ownNames = own.IsForcing || own.IsLoneRecovery ? [] : [$"{own}", $"{own with { Lineage = null }}"];
        IReadOnlyList<string>?[]? freed = null;
        foreach ((string url, string address, string cluster) in
            Stored.Where(host => settings.Urls.Contains(host.Url) && !ownNames.Contains(host.Cluster)))
        {
            bool isPeer = address.StartsWith(PeerPrefix, StringComparison.Ordinal);
            EndpointResult<HostState>? host = isPeer ? null : await LocateAsync(url, address, seen, ask).ConfigureAwait(false);
            JoinEndpoint endpoint = host?.Endpoint ?? new JoinEndpoint(url, address);
            bool isGone = isPeer
                ? (freed ??= await Task.WhenAll(seen.Select(each => FindFreedAsync(each.Endpoint, each.Answer)))
                    .ConfigureAwait(false)).Any(urls => urls?.Contains(address[PeerPrefix.Length..]) == true)
                : (host?.Answer is null && endpoint.IsAmong(options.ClientUrls))
                    || await FindFreedAsync(endpoint, host?.Answer).ConfigureAwait(false) is not null;
            if (!isGone)
            {
                return StartErrors.TwoClusters(options, own, $"{endpoint}", $"{cluster} when it last responded; if that "
                    + $"cluster is gone for good or has new addresses, delete {_file.Path}; if its hosts have --join, "
                    + "it is enough to start them empty");
            }
        }

        return null;

        // Returns the peer URLs of a host that has no rival's data; otherwise null.
        async Task<IReadOnlyList<string>?> FindFreedAsync(JoinEndpoint endpoint, HostState? state)
        {
            if (state is not null)
            {
                return RivalClusterRules.RemainsRival(own, state) ? null : state.PeerUrls;
            }

            return await EndpointResult<WaitingMember>.OfAsync(endpoint, at => network.DescribeAsync(at, cancellation))
                .ConfigureAwait(false) is { Answer: { MayHaveData: false } empty } ? empty.PeerUrls : null;
        }
    }

    /// <summary>
    /// Finds a recorded host. Returns null if DNS no longer lists its address, as may happen while it is down. Another address of
    /// the same name may be a spare's, and says nothing about this host.
    /// </summary>
    private static async Task<EndpointResult<HostState>?> LocateAsync(string url, string address,
        EndpointResult<HostState>[] seen, Func<JoinEndpoint, Task<HostState>> ask) => JoinEndpoint.Parse(address) is not null
            ? await EndpointResult<HostState>.OfAsync(new JoinEndpoint(address), ask).ConfigureAwait(false)
            : Array.Find(seen, each => each.Endpoint.Url == url && (address.Length == 0 || each.Endpoint.Address == address));

    /// <summary>
    /// Only a client URL that a single host advertises is known to lead to that host. Any other endpoint may be a load balancer,
    /// whose later responses would say nothing about the hosts with the data. Then the voters are recorded in place of its
    /// address, each by such a client URL, or else by its peer URL.
    /// </summary>
    private IEnumerable<Host> HostsOf(EndpointResult<HostState> rival)
    {
        (JoinEndpoint endpoint, HostState cluster) = (rival.Endpoint, rival.Answer!);
        IEnumerable<string> UrlsOf(ClusterMember member) => DialableUrls.Of(member.ClientUrls, member.PeerUrls);
        IEnumerable<string> Exclusive(ClusterMember member) => UrlsOf(member).Except(options.ClientUrls)
            .Except(cluster.Members.Where(other => other.Id != member.Id).SelectMany(UrlsOf));

        bool isMember = endpoint.IsAmong(cluster.Members.SelectMany(Exclusive));

        // A name that belongs to one member still leads to its host if that returns with another address.
        bool isOwnName = settings.Urls.Count > 1 && cluster.Members.SelectMany(Exclusive).Contains(endpoint.Url);
        string place = isOwnName && endpoint.Address is not null ? endpoint.Url : endpoint.Address ?? "";

        // A voter that was asked besides the hosts of --join is recorded as one behind the first of them.
        string url = endpoint.Url;
        if (!settings.Urls.Contains(url))
        {
            (url, place) = (settings.Urls[0], endpoint.Url);
        }

        return cluster.Members.Where(member => !isMember && !member.IsLearner && !member.IsAtAnyOf(options.PeerUrls))
            .Where(voter => voter.HasPublished)
            .Select(voter => Exclusive(voter).FirstOrDefault(each => JoinEndpoint.Parse(each) is not null)
                ?? PeerPrefix + voter.PeerUrls[0])
            .DefaultIfEmpty(place).Select(address => new Host(url, address, $"{cluster}"));
    }

    /// <param name="Url">The URL of --join that led to the host.</param>
    /// <param name="Address">An IP address of that URL, a client URL or a prefixed peer URL behind it, or empty.</param>
    private sealed record Host(string Url, string Address, string Cluster);
}
