using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// A TCP proxy in front of a server. It can delay all data, and drop a connection after a given number of bytes.
/// </summary>
internal sealed class TcpLink : IDisposable
{
    private const int PiecesInFlight = 1024;

    private readonly TcpListener _listener;
    private readonly IPEndPoint _server;
    private long _remaining = -1;
    private int _breaks;

    /// <param name="port">The port to listen on, at the server's address; 0 for any.</param>
    public TcpLink(IPEndPoint server, int port = 0)
    {
        (_server, _listener) = (server, new TcpListener(server.Address, port));
        _listener.Start();
        _ = AcceptAsync();
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    /// <summary>Data takes at least half of this time in each direction. Opening a connection takes none.</summary>
    public TimeSpan RoundTrip { get; set; }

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
        client.NoDelay = server.NoDelay = true;
        await server.ConnectAsync(_server);
        await Task.WhenAny(CopyAsync(client.GetStream(), server.GetStream()), CopyAsync(server.GetStream(), client.GetStream()));
    }

    private async Task CopyAsync(Stream from, Stream to)
    {
        var inFlight = Channel.CreateBounded<(byte[] Data, long Sent)>(PiecesInFlight);
        Task delivering = DeliverAsync(inFlight, to);
        try
        {
            var buffer = new byte[1 << 16];
            while (await from.ReadAsync(buffer) is > 0 and int count && !BreaksAfter(count))
            {
                await inFlight.Writer.WriteAsync((buffer[..count], Stopwatch.GetTimestamp()));
            }
        }
        finally
        {
            inFlight.Writer.TryComplete();
            await delivering;
        }
    }

    private bool BreaksAfter(int count)
    {
        bool breaks = Interlocked.Add(ref _remaining, -count) is < 0 and long left && left + count >= 0;
        Interlocked.Add(ref _breaks, breaks ? 1 : 0);
        return breaks;
    }

    private async Task DeliverAsync(Channel<(byte[] Data, long Sent)> inFlight, Stream to)
    {
        try
        {
            await foreach ((byte[] data, long sent) in inFlight.Reader.ReadAllAsync())
            {
                while ((RoundTrip / 2) - Stopwatch.GetElapsedTime(sent) is { Ticks: > 0 } left)
                {
                    await Task.Delay((int)Math.Ceiling(left.TotalMilliseconds));
                }

                await to.WriteAsync(data);
            }
        }
        finally
        {
            inFlight.Writer.TryComplete();
        }
    }
}
