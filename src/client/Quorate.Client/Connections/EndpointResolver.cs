using System.Net;
using System.Net.Sockets;
using DnsClient;
using Quorate.Transport;

namespace Quorate.Client.Connections;

/// <summary>Finds all addresses of the endpoints: those of host names, and those in the SRV records of a domain.</summary>
/// <param name="lookup">The client for SRV records; null for one that uses the system's name servers.</param>
internal sealed class EndpointResolver(EtcdClientOptions options, ILookupClient? lookup = null)
{
    /// <summary>Returns true if the endpoints have names, whose addresses can change. IP addresses and sockets cannot.</summary>
    public static bool MayChange(IReadOnlyList<string> endpoints, EtcdClientOptions options) =>
        options.DiscoveryDomain is not null
        || endpoints.Any(text => !string.IsNullOrWhiteSpace(text) && ClientEndpoint.Parse(text).Place is DnsEndPoint);

    /// <exception cref="SocketException">None of the names could be found.</exception>
    public async Task<IReadOnlyList<EndpointAddress>> ResolveAsync(IReadOnlyList<string> endpoints,
        CancellationToken cancellation)
    {
        IEnumerable<(string Url, int Priority)> targets = endpoints.Select(endpoint => (endpoint.Trim(), 0));
        if (options.DiscoveryDomain is { } domain)
        {
            targets = (await ServiceDiscovery.FindClientsAsync(domain, options.DiscoveryService, cancellation, lookup)
                .ConfigureAwait(false)).Select(target => (target.Url, target.Priority));
        }

        List<EndpointAddress> found = [];
        SocketException? failure = null;
        foreach ((string endpoint, int priority) in targets.Where(target => target.Url.Length > 0))
        {
            try
            {
                found.AddRange((await AddressesAsync(endpoint, cancellation).ConfigureAwait(false))
                    .Select(address => address with { Priority = priority }));
            }
            catch (SocketException error)
            {
                failure = error;
            }
        }

        return found.Count > 0 ? found
            : throw failure ?? new SocketException((int)SocketError.HostNotFound, "no endpoints were found");
    }

    private async Task<IEnumerable<EndpointAddress>> AddressesAsync(string endpoint, CancellationToken cancellation)
    {
        var parsed = ClientEndpoint.Parse(endpoint);
        Uri uri = parsed.ToUri(options.Tls is not null);
        if (!parsed.IsUnix && options.Proxies?.For(parsed.Host, parsed.Port) is not null)
        {
            return [new EndpointAddress(uri, new DnsEndPoint(parsed.Host, parsed.Port), parsed.Host)];
        }

        if (parsed.Place is not DnsEndPoint)
        {
            return [new EndpointAddress(uri, parsed.Place, parsed.ServerName)];
        }

        IPAddress[] addresses = await Dns.GetHostAddressesAsync(parsed.Host, cancellation).ConfigureAwait(false);
        return addresses.Select(address => new EndpointAddress(uri, new IPEndPoint(address, parsed.Port), parsed.Host));
    }
}
