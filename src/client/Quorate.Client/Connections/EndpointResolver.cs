using System.Net;
using System.Net.Sockets;
using DnsClient;

namespace Quorate.Client.Connections;

/// <summary>Finds all addresses of the endpoints: those of host names, and those in the SRV records of a domain.</summary>
/// <param name="lookup">The client for SRV records; null for one that uses the system's name servers.</param>
internal sealed class EndpointResolver(EtcdClientOptions options, ILookupClient? lookup = null)
{
    /// <summary>Returns true if the endpoints have names, whose addresses can change. IP addresses and sockets cannot.</summary>
    public static bool MayChange(IReadOnlyList<string> endpoints, EtcdClientOptions options) =>
        options.DiscoveryDomain is not null
        || endpoints.Any(endpoint =>
            !IsUnix(endpoint) && !IPAddress.TryParse(ToUri(endpoint, options).DnsSafeHost, out _));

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
        if (IsUnix(endpoint))
        {
            string path = endpoint[(endpoint.IndexOf(':', StringComparison.Ordinal) + 1)..];
            path = path.StartsWith("//", StringComparison.Ordinal) ? path[2..] : path;
            bool isSecure = options.Tls is not null || endpoint.StartsWith("unixs", StringComparison.Ordinal);
            return [new EndpointAddress(new Uri(isSecure ? "https://localhost" : "http://localhost"),
                new UnixDomainSocketEndPoint(path),
                path.Split('/')[^1].Split(':')[0])];
        }

        Uri uri = ToUri(endpoint, options);
        if (options.Proxies?.For(uri.DnsSafeHost, uri.Port) is not null)
        {
            return [new EndpointAddress(uri, new DnsEndPoint(uri.DnsSafeHost, uri.Port), uri.DnsSafeHost)];
        }

        IPAddress[] addresses = IPAddress.TryParse(uri.DnsSafeHost, out IPAddress? literal)
            ? [literal]
            : await Dns.GetHostAddressesAsync(uri.DnsSafeHost, cancellation).ConfigureAwait(false);
        return addresses.Select(address => new EndpointAddress(uri, new IPEndPoint(address, uri.Port), uri.DnsSafeHost));
    }

    private static bool IsUnix(string endpoint) =>
        endpoint.StartsWith("unix:", StringComparison.Ordinal) || endpoint.StartsWith("unixs:", StringComparison.Ordinal);

    private static Uri ToUri(string endpoint, EtcdClientOptions options)
    {
        string text = endpoint.Trim();
        if (!text.Contains("://", StringComparison.Ordinal))
        {
            // A host alone, such as "localhost", means etcd's port. With a scheme it means the port of that scheme, as in any
            // URL.
            string port = text.Contains(':', StringComparison.Ordinal) && !text.EndsWith(']') ? "" : ":2379";
            text = $"{(options.Tls is null ? "http" : "https")}://{text}{port}";
        }

        return Uri.TryCreate(text, UriKind.Absolute, out Uri? uri) && uri.Scheme is "http" or "https"
            ? uri : throw new ArgumentException($"\"{endpoint}\" is not the URL of an endpoint");
    }
}
