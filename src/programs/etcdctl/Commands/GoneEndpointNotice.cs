using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Client.Members;
using Quorate.Protocol.Transport;
using Quorate.Tools;

namespace Quorate.Etcdctl.Commands;

/// <summary>Tells the user which of the command's endpoints led to a removed member, and what to write instead.</summary>
internal static class GoneEndpointNotice
{
    /// <summary>
    /// Reads the members before a removal, because the endpoints may lead nowhere afterwards. Returns none if the list is
    /// refused, which must not prevent the removal.
    /// </summary>
    public static async Task<MemberInfo[]> ListAsync(EtcdClient client, CancellationToken cancellation)
    {
        try
        {
            return [.. (await ClusterObserver.ListMembersAsync(client.Connection, cancellation).ConfigureAwait(false)).Members
                .Select(MemberInfo.Of)];
        }
        catch (EtcdException error) when (!error.IsTransient)
        {
            return [];
        }
    }

    /// <summary>Prints the notice on standard error, if an endpoint has gone.</summary>
    public static async Task PrintAsync(CtlContext context, EtcdClient client, IEnumerable<MemberInfo> removed,
        IEnumerable<MemberInfo> remaining)
    {
        (string[] gone, string[] instead) = await FindAsync(client.Connection, removed, remaining).ConfigureAwait(false);
        if (gone.Length > 0)
        {
            string advice = instead.Length == 0 ? "list the other members" : $"write instead: {string.Join(',', instead)}";
            await Console.Error.WriteLineAsync(
                $"Note: {string.Join(',', gone)} led to the removed member. In {SourceOf(context)}, {advice}")
                .ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns the client's endpoints that lead to a removed member and to no remaining one. Also returns the list to use from
    /// now on: the other endpoints as the user has written them, and the voters to which none of them leads.
    /// </summary>
    internal static async Task<(string[] Gone, string[] Instead)> FindAsync(ClusterConnection client,
        IEnumerable<MemberInfo> removed, IEnumerable<MemberInfo> remaining)
    {
        IReadOnlyList<string> given = client.Options.Endpoints;
        string[] lost = [.. removed.SelectMany(member => member.ClientUrls)];
        string[] left = [.. remaining.SelectMany(member => member.ClientUrls)];
        Dictionary<string, string[]> places = (await Task.WhenAll((lost.Length == 0 ? [] : given.Union(lost).Union(left))
            .Select(async url => (url, await PlacesOfAsync(client, url).ConfigureAwait(false)))).ConfigureAwait(false))
            .ToDictionary();
        string[] gone = [.. given.Where(endpoint => Leads(endpoint, lost) && !Leads(endpoint, left))];
        if (gone.Length == 0)
        {
            return ([], []);
        }

        string[] kept = [.. given.Except(gone)];
        var loopback = new LoopbackRule(client.Endpoints.All.Select(each => each.Address), [.. lost, .. left]);
        IEnumerable<string> further = remaining
            .Where(member => !member.IsLearner && !kept.Any(endpoint => Leads(endpoint, member.ClientUrls)))
            .SelectMany(voter => voter.ClientUrls.Where(url => client.Endpoints.Resolver.Allows(url) && loopback.Allows(url))
                .Take(1));
        return (gone, [.. kept.Union(further)]);

        bool Leads(string endpoint, IEnumerable<string> urls) => urls.Any(url => places[url].Intersect(places[endpoint]).Any());
    }

    /// <summary>Returns the host and port of a URL as written, and with each of its addresses.</summary>
    private static async Task<string[]> PlacesOfAsync(ClusterConnection client, string url)
    {
        if (ClientEndpoint.GetValidationError(url) is not null)
        {
            return [];
        }

        var parsed = ClientEndpoint.Parse(url);
        IReadOnlyList<EndpointAddress> addresses =
            await OwnEndpoints.TryResolveAsync(client, url, CancellationToken.None).ConfigureAwait(false);
        return [$"{parsed.Host}:{parsed.Port}", .. addresses.Select(address => $"{address}")];
    }

    private static string SourceOf(CtlContext context)
    {
        if (context.Flags.Get(ConnectionFlags.DiscoverySrv) is { Length: > 0 } domain)
        {
            return $"the SRV records of {domain}";
        }

        return !context.Flags.IsSet(ConnectionFlags.EndpointUrls)
            && context.Flags.Get(ConnectionFlags.ProfileFile) is { Length: > 0 } profile
            ? $"the endpoints of {profile}" : "--endpoints or ETCDCTL_ENDPOINTS";
    }
}
