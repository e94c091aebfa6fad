using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace Quorate.Http.Listening;

/// <summary>A connection without TLS whose socket is read and written directly.</summary>
internal sealed class SocketConnectionContext : ConnectionContext
{
    private readonly CancellationTokenSource _closed = new();

    public SocketConnectionContext(Socket socket)
    {
        Socket = socket;
        socket.Blocking = false;
        LocalEndPoint = socket.LocalEndPoint;
        RemoteEndPoint = BoundSockets.Plain(socket.RemoteEndPoint);
        ConnectionClosed = _closed.Token;
    }

    public Socket Socket { get; }

    public override string ConnectionId { get; set; } = Guid.NewGuid().ToString("N");

    public override IFeatureCollection Features { get; } = new FeatureCollection();

    public override IDictionary<object, object?> Items { get => field ??= new Dictionary<object, object?>(); set; }

    public override IDuplexPipe Transport
    {
        get => throw new NotSupportedException("the socket is used itself");
        set => throw new NotSupportedException("the socket is used itself");
    }

    public override EndPoint? LocalEndPoint { get; set; }

    public override EndPoint? RemoteEndPoint { get; set; }

    public override CancellationToken ConnectionClosed { get; set; }

    /// <summary>Shuts down both directions, so that a pending read ends.</summary>
    public override void Abort(ConnectionAbortedException abortReason)
    {
        try
        {
            Socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The connection is already closed.
        }
    }

    public override void Abort() => Abort(new ConnectionAbortedException());

    public override async ValueTask DisposeAsync()
    {
        Abort();
        Socket.Dispose();
        await _closed.CancelAsync().ConfigureAwait(false);
        _closed.Dispose();
    }
}
