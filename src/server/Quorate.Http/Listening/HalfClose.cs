using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace Quorate.Http.Listening;

/// <summary>
/// Lets an HTTP/1.1 client receive its response after it has closed its sending side. Kestrel would treat that as a disconnect,
/// and drop the rest of the response. The server cannot tell a half-close from a disconnect, so a call that has not begun to
/// respond, and any stream, is still cancelled, as in etcd. If such calls continued, a client that is gone could be granted a
/// lock.
/// </summary>
internal sealed class HalfClose
{
    /// <summary>How long a half-closed connection may stay, in Kestrel's heartbeats of a second.</summary>
    public const int MaxHeartbeats = 30;

    /// <summary>The measured memory of Kestrel's state for a connection, and of the one call or watch that it can have.</summary>
    public const long Http1Bytes = 11 << 10;

    private readonly CancellationTokenSource _disconnected = new();
    private readonly ConnectionContext _connection;
    private readonly CancellationToken _inputEnded;
    private ConnectionLimit? _countedIn;
    private volatile bool _keepsResponse;
    private int _heartbeats;

    private HalfClose(ConnectionContext connection) => (_connection, _inputEnded) = (connection, connection.ConnectionClosed);

    /// <summary>The middleware for connections. It hides the end of the input from Kestrel.</summary>
    public static async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var state = new HalfClose(connection);
        connection.Features.Set(state);
        connection.ConnectionClosed = state._disconnected.Token;
        using var memory = new ExtraConnectionMemory(connection);
        memory.Set(Http1Bytes);
        try
        {
            using CancellationTokenRegistration ending = state._inputEnded.Register(state.Linger);
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            state._countedIn?.Leave();
        }
    }

    /// <summary>
    /// The request middleware, which cancels a call when its client closes the sending side. GET and HEAD requests without an
    /// upgrade only fetch a page, and are not cancelled.
    /// </summary>
    public static Task HandleAsync(HttpContext http, RequestDelegate next)
    {
        bool isPage = http.Request is { Method: "GET" or "HEAD", Headers.Upgrade.Count: 0 };
        return !isPage && http.Features.Get<HalfClose>() is { } state ? state.RunCallAsync(http, next) : next(http);
    }

    /// <summary>
    /// Records that a call has produced its single response, so that a half-close no longer cancels the sending of it.
    /// </summary>
    public static void KeepResponse(HttpContext http) => http.Features.Get<HalfClose>()?._keepsResponse = true;

    private async Task RunCallAsync(HttpContext http, RequestDelegate next)
    {
        _keepsResponse = false;
        using CancellationTokenRegistration ending = _inputEnded.Register(CancelCall);
        await next(http).ConfigureAwait(false);
    }

    private void CancelCall()
    {
        if (!_keepsResponse)
        {
            _disconnected.Cancel();
        }
    }

    private void Linger()
    {
        if (_connection.Features.Get<IConnectionSocketFeature>() is { Socket.Connected: false })
        {
            // The socket is no longer connected, so this is not a half-close: the connection was reset or aborted.
            _disconnected.Cancel();
            return;
        }

        // The connection limit has seen the end of the input too, and has counted the connection as closed. Count it again for as
        // long as it lingers.
        _countedIn = _connection.Features.Get<ConnectionLimit>();
        _countedIn?.Enter();
        _connection.Features.Get<IConnectionHeartbeatFeature>()?.OnHeartbeat(static state => ((HalfClose)state).Tick(), this);
    }

    private void Tick()
    {
        if (++_heartbeats == MaxHeartbeats)
        {
            _connection.Abort();
            _disconnected.Cancel();
        }
    }
}
