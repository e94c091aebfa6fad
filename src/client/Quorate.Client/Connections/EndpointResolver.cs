using System.Net;
using System.Net.Sockets;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Verdicts;

namespace Quorate.Client.Connections;

/// <summary>Finds the addresses of endpoints: those of host names, and those in the SRV records of a domain.</summary>
internal sealed class EndpointResolver(EtcdClientOptions options)
{
    /// <summary>A placeholder that represents the discovery domain until its SRV records are resolved.</summary>
    private static readonly EndpointAddress s_domain = new(new Uri("dns://srv-records"), new DnsEndPoint("srv-records", 0), "");

    private volatile bool _hasPlainRecords;

    /// <summary>
    /// Whether the client may use a URL that a member advertises. One without TLS is allowed only if the user has given such an
    /// endpoint too, directly or in the domain's records. Otherwise passwords, tokens and values would lose their encryption.
    /// </summary>
    public bool Allows(string url) =>
        !IsPlain(url) || (options.DiscoveryDomain is null ? options.Endpoints.Any(IsPlain) : _hasPlainRecords);

    /// <summary>Whether a member advertises URLs, but none that the client may use.</summary>
    public bool RefusesAll(IReadOnlyCollection<string> urls) => urls.Count > 0 && !urls.Any(Allows);

    /// <summary>
    /// Returns the allowed URLs of some members. The given endpoints stand in for members that have none, because they may lead
    /// there through a load balancer that ends TLS.
    /// </summary>
    public string[] EndpointsOf(IReadOnlyList<IReadOnlyCollection<string>> members) =>
        [.. members.SelectMany(urls => urls).Where(Allows).Union(members.Any(RefusesAll) ? options.Endpoints : [])];

    /// <summary>Like <see cref="EndpointsOf"/>, for a command that will run on another host without these options.</summary>
    public string[] JoinUrlsOf(IEnumerable<string> clientUrls, IEnumerable<string> peerUrls)
    {
        string[] advertised = [.. DialableUrls.ForAdvice(clientUrls, peerUrls)];
        IEnumerable<string> urls = EndpointsOf([advertised])
            .Select(url => url.Contains("://", StringComparison.Ordinal) || IsPlain(url) ? url : $"https://{url}");

        // The endpoints that stand in may be the near end of a tunnel.
        return [.. advertised.All(DialableUrls.IsLocal) ? urls : DialableUrls.WithoutLocal(urls)];
    }

    /// <summary>Returns the endpoints without resolving them. A discovery domain replaces them all.</summary>
    /// <exception cref="ArgumentException">An endpoint is malformed.</exception>
    public IReadOnlyList<EndpointAddress> Parse(IEnumerable<string> endpoints) => options.DiscoveryDomain is not null ? [s_domain]
        : [.. endpoints.Where(endpoint => !string.IsNullOrWhiteSpace(endpoint)).Select(endpoint => Parse(endpoint, priority: 0))];

    /// <summary>
    /// Whether the address is a name that the client has to resolve. A host name that is reached through a web proxy is not,
    /// because the proxy resolves it.
    /// </summary>
    public bool IsName(EndpointAddress address) =>
        address == s_domain || (address.Address is DnsEndPoint name && options.Proxies?.Applies(name.Host, name.Port) != true);

    /// <summary>Resolves a name by one step: the domain to host names, a host name to IP addresses.</summary>
    /// <exception cref="SocketException">The name was not found.</exception>
    public async Task<IReadOnlyList<EndpointAddress>> ExpandAsync(EndpointAddress name, CancellationToken cancellation)
    {
        if (name == s_domain)
        {
            IReadOnlyList<SrvMemberAddress> targets = await SrvDiscovery
                .FindClientsAsync(options.DiscoveryDomain!, options.DiscoveryService, cancellation, options.SrvLookup)
                .ConfigureAwait(false);
            _hasPlainRecords = targets.Any(target => IsPlain(target.Url));
            return [.. targets.Select(target => Parse(target.Url, target.Priority))];
        }

        var host = (DnsEndPoint)name.Address;
        IPAddress[] addresses = await options.Lookup(host.Host, cancellation).ConfigureAwait(false);
        return [.. Dialer.Interleave(addresses).Select(address => name with { Address = new IPEndPoint(address, host.Port) })];
    }

    /// <summary>Returns all addresses of one endpoint.</summary>
    /// <exception cref="SocketException">Its name was not found.</exception>
    public async Task<IReadOnlyList<EndpointAddress>> ResolveAsync(string endpoint, CancellationToken cancellation)
    {
        EndpointAddress address = Parse(endpoint, priority: 0);
        return IsName(address) ? await ExpandAsync(address, cancellation).ConfigureAwait(false) : [address];
    }

    private bool IsPlain(string url)
    {
        // A malformed URL is never dialed, and gets its own error.
        url = EffectiveOptions.WithoutUser(url);
        return ClientEndpoint.GetValidationError(url) is null
            && !FileTlsOptions.ParseEndpoint(url, options.Tls).UsesTls(options.Tls is not null);
    }

    private EndpointAddress Parse(string endpoint, int priority)
    {
        ClientEndpoint parsed = FileTlsOptions.ParseEndpoint(endpoint.Trim(), options.Tls);
        bool isProxied = !parsed.IsUnix && options.Proxies?.Applies(parsed.Host, parsed.Port) == true;
        return new EndpointAddress(parsed.ToUri(options.Tls is not null),
            isProxied ? new DnsEndPoint(parsed.Host, parsed.Port) : parsed.Place, parsed.ServerName, priority);
    }
}
