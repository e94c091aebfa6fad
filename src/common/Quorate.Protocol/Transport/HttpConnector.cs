using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using Quorate.Protocol.Transport.Proxies;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Transport;

/// <summary>Opens the connections of HTTP clients: directly or through a web proxy, and with TLS for https URLs.</summary>
/// <param name="tls">Performs the TLS handshakes.</param>
/// <param name="proxies">The web proxies; null to always connect directly.</param>
internal sealed class HttpConnector(TlsClient tls, WebProxies? proxies)
{
    /// <summary>Creates an HTTP handler that uses this connector.</summary>
    public SocketsHttpHandler CreateHandler() => new()
    {
        UseProxy = false,
        UseCookies = false,
        ActivityHeadersPropagator = null,
        ConnectCallback = async (context, cancellation) =>
        {
            Stream connection = await OpenAsync(context.DnsEndPoint, proxies, wrap: null, cancellation).ConfigureAwait(false);
            return await SecureAsync(connection, context.DnsEndPoint.Host, context.InitialRequestMessage, cancellation)
                .ConfigureAwait(false);
        },
    };

    /// <summary>Creates an HTTP handler that always connects to the same address, whatever the URL of a request is.</summary>
    /// <param name="place">An IP address, a Unix socket, or a host name, which may be behind a web proxy.</param>
    /// <param name="host">The name that the server's certificate must contain.</param>
    public SocketsHttpHandler CreateHandler(EndPoint place, string host) => new()
    {
        UseProxy = false,
        UseCookies = false,
        ActivityHeadersPropagator = null,
        AllowAutoRedirect = false,
        ConnectCallback = async (context, cancellation) =>
        {
            Stream connection = await OpenAsync(place, proxies, wrap: null, cancellation).ConfigureAwait(false);
            return await SecureAsync(connection, host, context.InitialRequestMessage, cancellation).ConfigureAwait(false);
        },
    };

    /// <summary>Performs a TLS handshake if the URL of the request requires it.</summary>
    public async ValueTask<Stream> SecureAsync(Stream connection, string host, HttpRequestMessage request,
        CancellationToken cancellation) =>
        request.RequestUri?.Scheme != Uri.UriSchemeHttps ? connection
            : await tls.ConnectAsync(connection, host, cancellation,
                request.Version.Major >= 2 ? SslApplicationProtocol.Http2 : SslApplicationProtocol.Http11).ConfigureAwait(false);

    /// <summary>
    /// Connects to a server without a TLS handshake. A <c>DnsEndPoint</c> is reached through a tunnel if a web proxy applies to
    /// it.
    /// </summary>
    /// <param name="wrap">Creates the stream that owns the socket; null for a plain one.</param>
    public static async Task<Stream> OpenAsync(EndPoint place, WebProxies? proxies, Func<Socket, Stream>? wrap,
        CancellationToken cancellation)
    {
        if (place is DnsEndPoint name && proxies?.For(name.Host, name.Port) is { } proxy)
        {
            Stream connection = await OpenAsync(new DnsEndPoint(proxy.DnsSafeHost, proxy.Port), null, wrap, cancellation)
                .ConfigureAwait(false);
            return await ProxyTunnel.OpenAsync(connection, proxy, name.Host, name.Port, cancellation).ConfigureAwait(false);
        }

        Socket socket = await Dialer.Default.ConnectAsync(place, cancellation).ConfigureAwait(false);
        return wrap?.Invoke(socket) ?? new NetworkStream(socket, ownsSocket: true);
    }
}
