using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Server.Peers;

/// <summary>
/// Supports peer URLs with Unix sockets, such as unix://localhost:2380 (spec 06 §9.1). .NET's HTTP client does not know this
/// scheme, so each socket gets an invented host name that stands for its path.
/// </summary>
internal sealed class UnixSocketUrls
{
    private readonly ConcurrentDictionary<string, string> _paths = new();

    /// <summary>Makes the TLS handshakes for unixs:// URLs. If null, the HTTP client makes them by its own settings.</summary>
    public TlsClient? Tls { get; set; }

    /// <summary>Returns the URL to use with the HTTP client. URLs without a socket stay unchanged.</summary>
    public string ToHttp(string url)
    {
        int scheme = url.IndexOf("://", StringComparison.Ordinal);
        if (scheme < 0 || url[..scheme] is not ("unix" or "unixs"))
        {
            return url;
        }

        string path = url[(scheme + 3)..];
        string host = $"{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(path)).AsSpan(0, 16))}.invalid";
        _paths[host] = path;
        return $"{(url[..scheme] == "unixs" ? "https" : "http")}://{host}";
    }

    /// <summary>
    /// Returns a connect callback for the HTTP client. For a host name that <see cref="ToHttp"/> has invented, it connects to the
    /// Unix socket. For all other hosts it calls <paramref name="toHosts"/> or, if that is null, connects in the default way.
    /// </summary>
    public Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>> Before(
        Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>>? toHosts) => (context, cancellation) =>
        _paths.TryGetValue(context.DnsEndPoint.Host, out string? path)
            ? ConnectAsync(path, context.InitialRequestMessage, cancellation)
            : toHosts?.Invoke(context, cancellation)
                ?? BlockingSocketStream.ConnectAsync(Dialer.Default, context.DnsEndPoint, context.InitialRequestMessage,
                    cancellation);

    private async ValueTask<Stream> ConnectAsync(string path, HttpRequestMessage request, CancellationToken cancellation)
    {
        Stream connection = await BlockingSocketStream
            .ConnectAsync(Dialer.Default, new UnixDomainSocketEndPoint(path), request, cancellation).ConfigureAwait(false);

        // The certificate must be for the last part of the path, without a port: "localhost" for unixs://localhost:2380.
        return request.RequestUri!.Scheme == Uri.UriSchemeHttps && Tls is not null
            ? await Tls.ConnectAsync(connection, Path.GetFileName(path).Split(':')[0], cancellation).ConfigureAwait(false)
            : connection;
    }
}
