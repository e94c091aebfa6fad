using System.Net;
using System.Net.Sockets;
using Quorate.Client.Connections;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;

namespace Quorate.Client.Members;

/// <summary>
/// Checks that every endpoint of a client, at each of its IP addresses, leads to the same cluster. <c>ClusterObserver</c> alone
/// examines only the cluster that responded first, although the client's calls go to all endpoints.
/// </summary>
internal sealed class EndpointClusterCheck(ClusterConnection client, DirectMemberCalls direct, CancellationToken cancellation)
{
    /// <summary>
    /// Asks all members for their state, and adds a concern to the resulting health report (the verdict) for each of the client's
    /// endpoints that leads to another cluster or does not respond.
    /// </summary>
    public static async Task<ClusterObservation> LookAsync(ClusterConnection client, CancellationToken cancellation)
    {
        await using var observer = new ClusterObserver(client);
        var audit = new EndpointClusterCheck(client, observer.Calls, cancellation);
        await client.AuthenticateAsync(observer.Calls.Timeout, cancellation).ConfigureAwait(false);
        string? token = client.Token;

        // Ask the members and the endpoints concurrently, so that a dead host costs only one timeout.
        Task<ClusterObservation> looking = observer.LookAsync(cancellation);
        Task<Response[][]> asking = audit.AskAllAsync();
        await Task.WhenAll(looking, asking).ConfigureAwait(false);
        ClusterObservation look = await looking.ConfigureAwait(false);
        Response[][] endpoints = await (client.Token == token ? asking : audit.AskAllAsync()).ConfigureAwait(false);
        return look with { Verdict = look.Verdict.With(endpoints.SelectMany(addresses => FindConcerns(look, addresses))) };
    }

    private static IEnumerable<Concern> FindConcerns(ClusterObservation look, Response[] addresses)
    {
        foreach (Response response in addresses)
        {
            if (DescribeStranger(look, response) is { } stranger)
            {
                string place = addresses.Length > 1 ? $"{response.Endpoint} ({response.Address})" : response.Endpoint;
                yield return new Concern(ConcernKind.OtherCluster, 0, $"The endpoint {place} leads to {stranger}, so clients "
                    + "may write to two clusters. Correct the endpoints, or stop the members whose data you do not need");
            }
        }

        // Report an endpoint as silent only if none of its addresses has sent a response header, because a member may listen on
        // just one of them. Skip the endpoints of spares, which are not members yet, and of members that are not up, which the
        // verdict reports already.
        if (addresses is [var first, ..] && addresses.All(each => each.Header is null) && !look.Verdict.Members.Any(member =>
            !member.IsUp && member.ClientUrls.Any(url => HostAndPort(url) == HostAndPort(first.Endpoint)))
            && !look.Verdict.Placement.Spares.SelectMany(spare => spare.ClientUrls).Select(HostAndPort)
                .Any(spare => spare == HostAndPort(first.Endpoint) || addresses.Any(each => spare == $"{each.Address}")))
        {
            yield return new Concern(ConcernKind.SilentEndpoint, 0, $"The endpoint {first.Endpoint} does not respond as a "
                + $"member ({first.Failure}). Check its log and its network, or take it out of the endpoints");
        }
    }

    private static string HostAndPort(string url) => url.Split("://")[^1].TrimEnd('/');

    /// <summary>
    /// Describes what an endpoint leads to if that is not this cluster; otherwise returns null. Equal ids do not prove that it is
    /// the same cluster: a recovery keeps the ids, and two clusters that were started with the same flags get the same ones.
    /// </summary>
    private static string? DescribeStranger(ClusterObservation look, Response response) => response.Header switch
    {
        null => null,
        { ClusterId: var id } when id != look.ClusterId => $"cluster {id:x} instead of {look.ClusterId:x}",

        // An unlisted member may just have been added to this cluster or removed from it. It counts as foreign only if its
        // lineage id (History) differs. If it has reported none, it counts as foreign if all calls to it succeeded, because a
        // removed member exits and so fails the later ones.
        { MemberId: var id } when look.Verdict.Members.All(member => member.Id != id)
            && (response.History != 0 ? response.History != look.History : response.Failure is null) =>
            $"member {id:x}, which this cluster does not list",
        _ when LacksLeader(look, response) || (look.History != 0 && response.History != 0 && look.History != response.History) =>
            "another cluster with the same ID",
        _ => null,
    };

    /// <summary>
    /// Whether the endpoint's list of members lacks this cluster's leader, which shows that the endpoint belongs to another
    /// cluster. An entry with the leader's id, but with client URLs that are all different, is not that leader. A gRPC proxy
    /// lists proxies instead of members, so a list counts only if it contains the member that sent it.
    /// </summary>
    private static bool LacksLeader(ClusterObservation look, Response response) =>
        look.Verdict.Members.FirstOrDefault(member => member is { IsLeader: true, ClientUrls.Count: > 0 }) is { } leader
        && response.Members.Any(member => member.ID == response.Header!.MemberId)
        && !response.Members.Any(member => member.ID == leader.Id
            && (member.ClientURLs.Count == 0 || member.ClientURLs.Intersect(leader.ClientUrls).Any()));

    private async Task<Response[][]> AskAllAsync()
    {
        try
        {
            string[] endpoints = await OwnEndpoints.ListAsync(client, cancellation).ConfigureAwait(false);
            return await Task.WhenAll(endpoints.Select(AskAddressesAsync)).ConfigureAwait(false);
        }
        catch (SocketException error)
        {
            return [[new Response(client.Options.DiscoveryDomain!, null) { Failure = error.Message }]];
        }
    }

    private async Task<Response[]> AskAddressesAsync(string endpoint)
    {
        try
        {
            IPAddress?[] addresses = await OwnEndpoints.SplitAsync(client, endpoint, cancellation).ConfigureAwait(false);
            return await Task.WhenAll(addresses.Select(address => AskAsync(endpoint, address))).ConfigureAwait(false);
        }
        catch (Exception error) when (error is SocketException or TimeoutException)
        {
            return [new Response(endpoint, null) { Failure = error.Message }];
        }
    }

    private async Task<Response> AskAsync(string endpoint, IPAddress? address)
    {
        var response = new Response(endpoint, address);
        try
        {
            StatusResponse status = await direct.CallAsync(endpoint, (calls, options) => new Maintenance.MaintenanceClient(calls)
                .StatusAsync(new StatusRequest(), options), cancellation, address).ConfigureAwait(false);
            response = response with { Header = status.Header };
            response = response with { History = await AskLineageAsync(endpoint, address).ConfigureAwait(false) };
            if (status is { IsLearner: true } or { Leader: 0 })
            {
                return response;
            }

            MemberListResponse list = await direct.CallAsync(endpoint, (calls, options) => new Cluster.ClusterClient(calls)
                .MemberListAsync(new() { Linearizable = true }, options), cancellation, address).ConfigureAwait(false);
            return response with { Members = list.Members };
        }
        catch (EtcdException error)
        {
            return response with { Failure = error.GetBaseException() is SocketException cause ? cause.Message : error.Message };
        }
    }

    private async Task<ulong> AskLineageAsync(string endpoint, IPAddress? address)
    {
        try
        {
            return (await direct.CallAsync(endpoint, (calls, options) => new Contacts.ContactsClient(calls)
                .ContactListAsync(new(), options), cancellation, address).ConfigureAwait(false)).History;
        }
        catch (EtcdException error) when (!error.IsTransient)
        {
            // Go etcd does not have this service.
            return 0;
        }
    }

    private sealed record Response(string Endpoint, IPAddress? Address)
    {
        public ResponseHeader? Header { get; init; }

        public IReadOnlyList<Member> Members { get; init; } = [];

        /// <summary>
        /// The id of the cluster's lineage, which changes with each bootstrap, restore or forced recovery, and so tells apart two
        /// clusters with the same cluster id. It is 0 if the member does not report it or could not be asked.
        /// </summary>
        public ulong History { get; init; }

        public string? Failure { get; init; }
    }
}
