using System.Net;
using System.Net.Sockets;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// A TCP proxy in front of a server. A test can tell the proxy to drop a connection after a given number of bytes.
/// </summary>
internal sealed class BreakingRelay : IDisposable
{
    private readonly TcpListener _listener;
    private readonly IPEndPoint _server;
    private long _remaining = -1;
    private int _breaks;

    public BreakingRelay(IPEndPoint server)
    {
        (_server, _listener) = (server, new TcpListener(server.Address, 0));
        _listener.Start();
        _ = AcceptAsync();
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    /// <summary>The number of connections that were broken.</summary>
    public int Breaks => Volatile.Read(ref _breaks);

    public void BreakAfter(long bytes) => Interlocked.Exchange(ref _remaining, bytes);

    public void Dispose() => _listener.Dispose();

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                _ = RelayAsync(await _listener.AcceptTcpClientAsync());
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException or InvalidOperationException)
        {
            // The test has ended.
        }
    }

    private async Task RelayAsync(TcpClient accepted)
    {
        using TcpClient client = accepted, server = new();
        await server.ConnectAsync(_server);
        await Task.WhenAny(CopyAsync(client.GetStream(), server.GetStream()), CopyAsync(server.GetStream(), client.GetStream()));
    }

    private async Task CopyAsync(Stream from, Stream to)
    {
        var buffer = new byte[1 << 16];
        while (await from.ReadAsync(buffer) is > 0 and int count)
        {
            if (Interlocked.Add(ref _remaining, -count) is < 0 and long left && left + count >= 0)
            {
                Interlocked.Increment(ref _breaks);
                return;
            }

            await to.WriteAsync(buffer.AsMemory(0, count));
        }
    }
}
