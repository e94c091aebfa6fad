using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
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

    /// <summary>
    /// The number of connections. It is kept separately, because counting the dictionary takes all of its locks.
    /// </summary>
    private int _count;

    /// <summary>
    /// The estimated memory in bytes of a streaming call, or of a call that waits for long, including its handler.
    /// </summary>
    public int StreamSize { get; init; } = 16 * 1024;

    public RequestDelegate Handler => handler;

    public Http2Limits Limits => limits;

    public AccountFinder AccountFinder => finder;

    /// <summary>
    /// The share of the memory budget, in bytes, from which a new connection derives the sizes of its flow-control windows and
    /// buffers. It falls with the number of connections. A few connections can thus have large windows, while those of hundreds
    /// still fit into the budget if all clients send at once.
    /// </summary>
    public long NextShare => finder.Accounts.Budget.Limit / 16 / (Volatile.Read(ref _count) + 1);

    public GrpcMethod? FindGrpcMethod(RequestHead head) => findGrpcMethod(head);

    /// <summary>
    /// Whether calls are in progress, or clients are still reading their responses. May ping the clients to find out.
    /// </summary>
    /// <param name="patience">
    /// The longest time since the last response data was written for which a client counts as still reading.
    /// </param>
    public bool HasWork(TimeSpan patience) =>
        _connections.Aggregate(false, (hasWork, entry) => entry.Key.HasWork(patience) || hasWork);

    /// <summary>Handles a connection until it ends.</summary>
    public async Task RunAsync(ConnectionContext context)
    {
        var connection = new Http2Connection(context, ChannelOf(context), this);
        _connections.TryAdd(connection, true);
        Interlocked.Increment(ref _count);
        try
        {
            finder.Open.Add(connection.Accounts, connection.ListCalls);
            await connection.RunAsync().ConfigureAwait(false);
        }
        finally
        {
            finder.Open.Remove(connection.Accounts);
            _connections.TryRemove(connection, out _);
            Interlocked.Decrement(ref _count);
        }
    }

    private static IByteChannel ChannelOf(ConnectionContext context) =>
        (context, context.Features.Get<ISslStreamFeature>(), context.Features.Get<DirectSocketWriter>()) switch
        {
            (SocketConnectionContext plain, _, _) => new SocketChannel(plain.Socket),
            (_, { } tls, { } output) => new TlsChannel(tls.SslStream, output),
            _ => new PipeChannel(context.Transport),
        };
}
