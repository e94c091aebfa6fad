using System.Net.Sockets;
using Quorate.Protocol;

namespace Quorate.Http.Listening;

/// <summary>
/// Detects a connection's protocol by its first bytes. HTTP/2 begins with "PRI" (RFC 9113 §3.4), TLS with the record type of a
/// handshake (RFC 8446 §5.1), and HTTP/1 with a line that ends with the version (RFC 9112 §3).
/// </summary>
internal static class ProtocolDetector
{
    private const byte TlsHandshake = 22;

    private const int PeekSize = 1024;

    private static readonly TimeSpan s_maxPause = TimeSpan.FromSeconds(1);

    private static ReadOnlySpan<byte> Http2 => "PRI"u8;

    /// <summary>
    /// Detects the protocol without consuming the bytes, so that the server of the protocol can read them again. Returns null if
    /// the protocol is unknown.
    /// </summary>
    public static async ValueTask<PortProtocol?> SideOfAsync(Socket socket, CancellationToken cancellation)
    {
        byte[] first = new byte[PeekSize];
        TimeSpan pause = TimeSpan.FromMilliseconds(1);
        while (true)
        {
            int length = await socket.ReceiveAsync(first, SocketFlags.Peek, cancellation).ConfigureAwait(false);
            if (!IsPartOfHttp2(first.AsSpan(0, length)))
            {
                return SideOf(first.AsSpan(0, length));
            }

            // The bytes so far are only a beginning of "PRI". Peeking again would return them at once, so wait a little for more.
            await Task.Delay(pause, cancellation).ConfigureAwait(false);
            pause = DoublingPause.After(pause, s_maxPause);
        }
    }

    /// <summary>
    /// Returns the protocol of a connection that begins with these bytes; null if it is unknown. Bytes that are neither HTTP/2
    /// nor TLS count as HTTP/1 unless they contain a whole first line without its version.
    /// </summary>
    public static PortProtocol? SideOf(ReadOnlySpan<byte> first)
    {
        if (first.StartsWith(Http2))
        {
            return PortProtocol.Http2;
        }

        if (first.Length > 0 && first[0] == TlsHandshake)
        {
            return PortProtocol.Tls;
        }

        int end = first.IndexOf((byte)'\n');
        return end < 0 || first[..end].IndexOf(" HTTP/1."u8) >= 0 ? PortProtocol.Http1 : null;
    }

    private static bool IsPartOfHttp2(ReadOnlySpan<byte> first) => first.Length > 0 && first.Length < Http2.Length
        && Http2.StartsWith(first);
}
