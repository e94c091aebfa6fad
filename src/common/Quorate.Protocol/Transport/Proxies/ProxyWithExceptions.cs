using System.Net;

namespace Quorate.Protocol.Transport.Proxies;

/// <summary>
/// A proxy of .NET, which also knows HTTP_PROXY and the system's settings, with the exceptions of <see cref="WebProxies"/>.
/// .NET's own reading of NO_PROXY knows no ranges or ports, and no subdomains without a leading dot.
/// </summary>
internal sealed class ProxyWithExceptions(IWebProxy proxy, WebProxies rules) : IWebProxy
{
    public ICredentials? Credentials { get => proxy.Credentials; set => proxy.Credentials = value; }

    public Uri? GetProxy(Uri destination) => IsBypassed(destination) ? null : proxy.GetProxy(destination);

    public bool IsBypassed(Uri host) => rules.IsDirect(host.IdnHost, host.Port) || proxy.IsBypassed(host);
}
