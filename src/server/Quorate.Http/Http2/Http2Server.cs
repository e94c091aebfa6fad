using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Quorate.Http.Callers;
using Quorate.Http.Listening;

namespace Quorate.Http.Http2;

/// <summary>State that all HTTP/2 connections of a listener share.</summary>
/// <param name="handler">Handles all requests that are not gRPC calls.</param>
/// <param name="findGrpcMethod">Returns the gRPC method for a request; null if the request is not a gRPC call.</param>
internal sealed class Http2Server(
    RequestDelegate handler, Func<RequestHead, GrpcMethod?> findGrpcMethod, Http2Limits limits, AccountFinder finder)
{
    private readonly ConcurrentDictionary<Http2Connection, bool> _connections = [];

    public RequestDelegate Handler => handler;

    public Http2Limits Limits => limits;

    public AccountFinder AccountFinder => finder;

    public GrpcMethod? FindGrpcMethod(RequestHead head) => findGrpcMethod(head);

    /// <summary>Whether calls are in progress, or clients are still reading their responses.</summary>
    /// <param name="patience">The time after which a client that reads nothing no longer counts.</param>
    public bool HasWork(TimeSpan patience) => _connections.Any(entry => entry.Key.HasWork(patience));

    /// <summary>Handles the HTTP/2 connections of an endpoint with this class, and leaves all others to Kestrel.</summary>
    /// <param name="find">
    /// Returns the server; null as long as it does not exist, because the endpoint may be created first.
    /// </param>
    public static void Attach(ListenOptions endpoint, Func<Http2Server?> find) => endpoint.Use(next => connection =>
        find() is { } server && (endpoint.Protocols == HttpProtocols.Http2
            || connection.Features.Get<ITlsApplicationProtocolFeature>()?.ApplicationProtocol.Span.SequenceEqual("h2"u8) == true)
            ? server.RunAsync(connection)
            : next(connection));

    /// <summary>Handles a connection until it ends.</summary>
    public async Task RunAsync(ConnectionContext context)
    {
        IByteChannel channel = context is SocketConnectionContext plain ? new SocketChannel(plain.Socket)
            : new PipeChannel(context.Transport);
        var connection = new Http2Connection(context, channel, this);
        _connections.TryAdd(connection, true);
        try
        {
            await connection.RunAsync().ConfigureAwait(false);
        }
        finally
        {
            _connections.TryRemove(connection, out _);
        }
    }
}
