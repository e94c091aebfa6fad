using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Quorate.Server.Peers;

/// <summary>Reads requests and writes responses for the handlers of <see cref="PeerEndpoints"/>.</summary>
internal static class PeerHttpHelpers
{
    /// <summary>
    /// The maximum size in bytes of a Raft message in a POST request, not counting the database that follows a snapshot's
    /// message. Messages on streams have a higher limit.
    /// </summary>
    public const int MaxMessage = 64 * 1024 * 1024;

    /// <summary>The maximum size of a request about a lease or a hash, in bytes.</summary>
    public const int MaxSmallBody = 64 * 1024;

    /// <summary>Returns the id that the sender has put into its request; 0 if there is none.</summary>
    public static ulong SenderOf(HttpContext context)
    {
        string? text = context.Request.Headers[PeerHeaders.ServerFrom].FirstOrDefault();
        return ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id) ? id : 0;
    }

    public static async Task<byte[]> ReadBodyAsync(HttpContext context, long limit)
    {
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } size)
        {
            size.MaxRequestBodySize = limit;
        }

        using var buffer = new MemoryStream();
        await context.Request.Body.CopyToAsync(buffer, context.RequestAborted);
        return buffer.ToArray();
    }

    public static Task ErrorAsync(HttpContext context, int status, string text)
    {
        context.Response.StatusCode = status;
        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.Headers["X-Content-Type-Options"] = "nosniff";
        return context.Response.WriteAsync(text + "\n", context.RequestAborted);
    }

    public static Task InternalErrorAsync(HttpContext context)
    {
        context.Response.StatusCode = 500;
        context.Response.ContentType = "application/json";
        return context.Response.WriteAsync("{\"message\":\"Internal Server Error\"}", context.RequestAborted);
    }

    public static Task WriteJsonAsync(HttpContext context, string json) =>
        SendAsync(context, "application/json", Encoding.UTF8.GetBytes(json));

    /// <summary>Sends a body with its length. A chunked one would end in a second packet, which wakes the peer again.</summary>
    public static Task SendAsync(HttpContext context, string contentType, ReadOnlyMemory<byte> body)
    {
        context.Response.ContentType = contentType;
        context.Response.ContentLength = body.Length;
        return context.Response.Body.WriteAsync(body, context.RequestAborted).AsTask();
    }
}
