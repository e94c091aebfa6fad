using System.Net;
using System.Net.Sockets;

namespace Quorate.Client.Connections;

/// <summary>The address of an endpoint.</summary>
/// <param name="Uri">The URL for calls. With the scheme https, the connection uses TLS.</param>
/// <param name="Address">
/// The IP address or socket to connect to. It is a host name while that name is not resolved yet, and also if a web proxy is
/// used, which resolves the name itself.
/// </param>
/// <param name="ServerName">The name that the member's certificate must contain.</param>
/// <param name="Priority">
/// The priority in the SRV record; 0 without such a record. Calls prefer ready endpoints with lower numbers.
/// </param>
internal sealed record EndpointAddress(Uri Uri, EndPoint Address, string ServerName, int Priority = 0)
{
    /// <summary>Whether the address is an IP address that was resolved from the host name in the URL.</summary>
    public bool HasHostName => Address is IPEndPoint && Uri.HostNameType == UriHostNameType.Dns;

    /// <summary>The endpoint that leads to this address, as a user would write it.</summary>
    public string Url => (Address, Uri.Scheme) switch
    {
        (UnixDomainSocketEndPoint socket, "https") => $"unixs://{socket}",
        (UnixDomainSocketEndPoint socket, _) => $"unix://{socket}",
        _ => $"{Uri.Scheme}://{Uri.Host}:{Uri.Port}",
    };

    public override string ToString() => Address is DnsEndPoint name ? $"{name.Host}:{name.Port}" : $"{Address}";
}
