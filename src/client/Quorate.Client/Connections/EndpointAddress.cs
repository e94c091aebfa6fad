using System.Net;

namespace Quorate.Client.Connections;

/// <summary>The address of an endpoint.</summary>
/// <param name="Uri">The URL for calls. With the scheme https, the connection uses TLS.</param>
/// <param name="Address">
/// The IP address or socket to connect to. It is a host name while that name is not resolved yet, and also if a web proxy is
/// used, which resolves the name itself.
/// </param>
/// <param name="ServerName">The name that the member's certificate must contain.</param>
/// <param name="Priority">
/// The priority in the SRV record. An endpoint is used only if no endpoint with a lower number can be reached.
/// </param>
internal sealed record EndpointAddress(Uri Uri, EndPoint Address, string ServerName, int Priority = 0)
{
    /// <summary>Whether the IP address was found for a host name.</summary>
    public bool HasHostName => Address is IPEndPoint && Uri.HostNameType == UriHostNameType.Dns;

    public override string ToString() => Address is DnsEndPoint name ? $"{name.Host}:{name.Port}" : $"{Address}";
}
