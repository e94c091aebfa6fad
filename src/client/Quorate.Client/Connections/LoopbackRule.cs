using System.Net;
using System.Net.Sockets;
using Quorate.Protocol.Transport;

namespace Quorate.Client.Connections;

/// <summary>
/// Decides whether a client may move, or send a login, to an advertised URL that leads to the client's own host. A remote member
/// may advertise 127.0.0.1, as many containers do, and any local program may listen there. So such URLs count only if one of the
/// client's own endpoints is on this host and is advertised too, which shows that the members run here.
/// </summary>
/// <remarks>
/// A host name other than localhost never counts as such a URL. If it resolves to loopback, as a host's own name does on Debian,
/// then it names this host, and the member that advertises it does run here.
/// </remarks>
/// <param name="own">The addresses of the endpoints that the user has given, resolved as far as they are known.</param>
/// <param name="advertised">The client URLs of all members.</param>
internal sealed class LoopbackRule(IEnumerable<EndpointAddress> own, IEnumerable<string> advertised)
{
    /// <summary>Whether the members run on this host.</summary>
    public bool RunsHere { get; } = own.Where(address => LocalNameOf(address.Address) is not null)
        .Any(address => advertised.Select(PlaceOf).OfType<EndPoint>().Any(place => Matches(address, place)));

    /// <summary>Whether a URL is a loopback or unspecified address, localhost or a Unix socket.</summary>
    public static bool LeadsToOwnHost(string url) => LocalNameOf(PlaceOf(url)) is not null;

    public bool Allows(string url) => RunsHere || !LeadsToOwnHost(url);

    private static bool Matches(EndpointAddress address, EndPoint place) => LocalNameOf(address.Address) == LocalNameOf(place)
        || (place is DnsEndPoint name && name.Host == address.Uri.DnsSafeHost && name.Port == address.Uri.Port);

    /// <summary>Returns null for a malformed URL, which is never dialed.</summary>
    private static EndPoint? PlaceOf(string url)
    {
        url = EffectiveOptions.WithoutUser(url);
        return ClientEndpoint.GetValidationError(url) is null ? ClientEndpoint.Parse(url).Place : null;
    }

    /// <summary>Returns one text for all spellings of a place on this host; null for any other place.</summary>
    private static string? LocalNameOf(EndPoint? place) => place switch
    {
        UnixDomainSocketEndPoint socket => $"unix:{socket}",
        DnsEndPoint name when $".{name.Host.TrimEnd('.')}".EndsWith(".localhost", StringComparison.OrdinalIgnoreCase) =>
            $"localhost:{name.Port}",
        IPEndPoint { Address.IsIPv4MappedToIPv6: true } ip => LocalNameOf(new IPEndPoint(ip.Address.MapToIPv4(), ip.Port)),
        IPEndPoint ip when IsLocalhost(ip.Address) => $"localhost:{ip.Port}",
        IPEndPoint ip when IPAddress.IsLoopback(ip.Address) => $"{ip}",
        _ => null,
    };

    private static bool IsLocalhost(IPAddress address) => address.Equals(IPAddress.Loopback)
        || address.Equals(IPAddress.IPv6Loopback) || address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any);
}
