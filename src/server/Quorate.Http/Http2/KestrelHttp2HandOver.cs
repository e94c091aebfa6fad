using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Quorate.Http.Http2;

/// <summary>Passes the HTTP/2 connections that Kestrel has accepted to an <see cref="Http2Server"/>.</summary>
internal static class KestrelHttp2HandOver
{
    /// <summary>Hands over the HTTP/2 connections of an endpoint, and leaves all others to Kestrel.</summary>
    /// <param name="find">
    /// Returns the server, or null if it does not exist yet, because the endpoint may be created first. While it returns null,
    /// new connections stay with Kestrel.
    /// </param>
    public static void Attach(ListenOptions endpoint, Func<Http2Server?> find) => endpoint.Use(next => connection =>
        find() is { } server && (endpoint.Protocols == HttpProtocols.Http2
            || connection.Features.Get<ITlsApplicationProtocolFeature>()?.ApplicationProtocol.Span.SequenceEqual("h2"u8) == true)
            ? server.RunAsync(connection)
            : next(connection));
}
