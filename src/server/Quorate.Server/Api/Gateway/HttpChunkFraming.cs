using System.Buffers;
using System.Globalization;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Sends each message of a stream as one HTTP/1.1 chunk (RFC 9112 §7.1), because clients such as etcd3gw parse each chunk by
/// itself. Kestrel would end a chunk with each buffer, but leaves the framing to a handler that sets Transfer-Encoding. So a
/// chunk can be written in pieces, and is never in memory as a whole.
/// </summary>
internal static class HttpChunkFraming
{
    /// <summary>
    /// Takes over the writing of chunks from Kestrel. It does not if the protocol is not HTTP/1.1, or if middleware has replaced
    /// Kestrel's response body (Kestrel's own is also its response feature). In these cases the other methods of this class write
    /// nothing.
    /// </summary>
    public static void BeginBody(HttpContext http)
    {
        if (HttpProtocol.IsHttp11(http.Request.Protocol) && http.Features.Get<IHttpResponseBodyFeature>() is IHttpResponseFeature)
        {
            http.Response.Headers.TransferEncoding = "chunked";
            http.Features.Set(Framed.Instance);
        }
    }

    /// <param name="length">The exact number of bytes that follow until <see cref="EndMessage"/>.</param>
    public static void BeginMessage(HttpContext http, long length)
    {
        if (IsFramed(http))
        {
            Span<byte> digits = stackalloc byte[16];
            length.TryFormat(digits, out int count, "x", CultureInfo.InvariantCulture);
            http.Response.BodyWriter.Write(digits[..count]);
            http.Response.BodyWriter.Write("\r\n"u8);
        }
    }

    public static void EndMessage(HttpContext http)
    {
        if (IsFramed(http))
        {
            http.Response.BodyWriter.Write("\r\n"u8);
        }
    }

    public static async Task EndBodyAsync(HttpContext http)
    {
        if (IsFramed(http) && !http.RequestAborted.IsCancellationRequested)
        {
            http.Response.BodyWriter.Write("0\r\n\r\n"u8);
            await http.Response.BodyWriter.FlushAsync();
        }
    }

    public static bool IsFramed(HttpContext http) => http.Features.Get<Framed>() is not null;

    /// <summary>
    /// Marks a request whose chunks this class writes. The Transfer-Encoding header cannot serve as the mark, because Kestrel
    /// also sets it when it does the chunking itself.
    /// </summary>
    private sealed class Framed
    {
        public static readonly Framed Instance = new();
    }
}
