using System.Globalization;
using System.Text;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Transport.Proxies;

/// <summary>A connection through a web proxy, opened with the CONNECT method (RFC 9110 §9.3.6).</summary>
internal static class ProxyTunnel
{
    private const int MaxResponseSize = 16 * 1024;

    /// <param name="connection">The connection to the proxy. It is closed if the tunnel cannot be opened.</param>
    /// <param name="host">The host to which the proxy must connect.</param>
    /// <exception cref="IOException">The proxy refuses the connection.</exception>
    public static async Task<Stream> OpenAsync(Stream connection, Uri proxy, string host, int port,
        CancellationToken cancellation)
    {
        try
        {
            if (proxy.Scheme != Uri.UriSchemeHttp && proxy.Scheme != Uri.UriSchemeHttps)
            {
                throw new IOException($"a web proxy of the kind {proxy.Scheme} is not supported, only http and https");
            }

            if (proxy.Scheme == Uri.UriSchemeHttps)
            {
                connection = await TlsClient.Default.ConnectAsync(connection, proxy.DnsSafeHost, cancellation)
                    .ConfigureAwait(false);
            }

            string target = string.Create(CultureInfo.InvariantCulture,
                $"{(host.Contains(':') ? $"[{host.Trim('[', ']')}]" : host)}:{port}");
            string credentials = proxy.UserInfo.Length == 0 ? "" : "Proxy-Authorization: Basic "
                + $"{Convert.ToBase64String(Encoding.UTF8.GetBytes(Uri.UnescapeDataString(proxy.UserInfo)))}\r\n";
            await connection.WriteAsync(Encoding.ASCII.GetBytes(
                $"CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n{credentials}\r\n"), cancellation)
                .ConfigureAwait(false);
            string answer = await ReadHeadAsync(connection, cancellation).ConfigureAwait(false);
            string[] status = answer.Split('\n', 2)[0].Trim().Split(' ', 2);
            if (status.Length != 2 || !status[1].StartsWith('2'))
            {
                throw new IOException(
                    $"the web proxy {proxy.DnsSafeHost}:{proxy.Port} refuses a connection to {target}: {status[^1]}");
            }

            return connection;
        }
        catch
        {
            await connection.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Reads the response up to its empty line, byte by byte, because the bytes after it belong to the tunnelled connection.
    /// </summary>
    private static async Task<string> ReadHeadAsync(Stream stream, CancellationToken cancellation)
    {
        var head = new StringBuilder();
        var next = new byte[1];
        while (head.Length < MaxResponseSize && await stream.ReadAsync(next, cancellation).ConfigureAwait(false) == 1)
        {
            head.Append((char)next[0]);
            if (next[0] == '\n' && head.ToString(Math.Max(0, head.Length - 4), Math.Min(4, head.Length)) is "\r\n\r\n")
            {
                return head.ToString();
            }
        }

        throw new IOException("the web proxy sent no HTTP response");
    }
}
