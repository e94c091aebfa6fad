using System.Net;
using System.Net.Sockets;
using Quorate.Client.Connections;

namespace Quorate.Client.Members;

/// <summary>Lists the endpoints that a client was given, and their addresses, for callers that visit each of them.</summary>
internal static class OwnEndpoints
{
    /// <summary>Returns the given endpoints, the targets of the domain's records, or the members after a move.</summary>
    /// <exception cref="SocketException">The domain has no records.</exception>
    public static async Task<string[]> ListAsync(ClusterConnection client, CancellationToken cancellation)
    {
        await client.SettleAsync(cancellation).ConfigureAwait(false);
        if (client.Options.DiscoveryDomain is null || client.Endpoints.MovedTo.Count > 0)
        {
            return [.. client.Endpoints.GivenOrMovedTo.Select(each => each.Trim()).Where(each => each.Length > 0).Distinct()];
        }

        EndpointResolver resolver = client.Endpoints.Resolver;
        return [.. (await resolver.ExpandAsync(resolver.Parse([])[0], cancellation).ConfigureAwait(false))
            .Select(target => $"{target.Uri.Scheme}://{target}").Distinct()];
    }

    /// <summary>Returns the addresses of a URL's host name if it has several, and otherwise one null.</summary>
    /// <exception cref="SocketException">The name was not found.</exception>
    /// <exception cref="TimeoutException">The name servers are silent.</exception>
    public static async Task<IPAddress?[]> SplitAsync(ClusterConnection client, string url, CancellationToken cancellation)
    {
        IReadOnlyList<EndpointAddress> addresses = await ResolveAsync(client, url, cancellation).ConfigureAwait(false);
        return addresses.Count > 1 ? [.. addresses.Select(each => ((IPEndPoint)each.Address).Address)] : [null];
    }

    /// <summary>Returns all addresses of a URL; none if it is malformed, or if its name does not resolve in time.</summary>
    public static async Task<IReadOnlyList<EndpointAddress>> TryResolveAsync(ClusterConnection client, string url,
        CancellationToken cancellation)
    {
        try
        {
            return await ResolveAsync(client, url, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is SocketException or TimeoutException or ArgumentException)
        {
            return [];
        }
    }

    private static Task<IReadOnlyList<EndpointAddress>> ResolveAsync(ClusterConnection client, string url,
        CancellationToken cancellation) => client.Endpoints.Resolver.ResolveAsync(url, cancellation)
        .WaitAsync(DirectMemberCalls.TimeoutOf(client), client.Options.NetworkTime, cancellation);
}
