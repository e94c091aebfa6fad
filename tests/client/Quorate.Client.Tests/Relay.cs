using System.Net.Sockets;

namespace Quorate.Client.Tests;

/// <summary>Forwards connections to a member. A test can cut them to simulate a network failure.</summary>
public sealed class Relay : IAsyncDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-relay-").FullName;
    private volatile string _target;
    private readonly Lock _lock = new();
    private readonly List<Socket> _open = [];
    private readonly Socket _listener;
    private bool _isCut;

    public Relay(string target)
    {
        _target = target;
        _listener = LocalSocket.For(LocalSocket.In(_directory));
        _listener.Bind(LocalSocket.In(_directory));
        Endpoint = LocalSocket.Format(_listener.LocalEndPoint!);
        _listener.Listen();
        _ = AcceptAsync();
    }

    public string Endpoint { get; }

    /// <summary>The number of connections that clients have opened, including those that were closed at once.</summary>
    public int Connections { get; private set; }

    /// <summary>Closes all connections. New ones are closed at once until <see cref="Reconnect"/> is called.</summary>
    public void Cut()
    {
        lock (_lock)
        {
            _isCut = true;
            _open.ForEach(socket => socket.Dispose());
            _open.Clear();
        }
    }

    /// <param name="target">The endpoint to which new connections are forwarded; null keeps the current endpoint.</param>
    public void Reconnect(string? target = null)
    {
        _target = target ?? _target;
        lock (_lock)
        {
            _isCut = false;
        }
    }

    public ValueTask DisposeAsync()
    {
        Cut();
        _listener.Dispose();
        Directory.Delete(_directory, recursive: true);
        return default;
    }

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                Socket client = await _listener.AcceptAsync();
                Socket member = LocalSocket.For(_listener.LocalEndPoint!);
                lock (_lock)
                {
                    Connections++;
                    if (_isCut)
                    {
                        client.Dispose();
                        member.Dispose();
                        continue;
                    }

                    member.Connect(LocalSocket.Parse(_target));
                    _open.AddRange([client, member]);
                }

                _ = CopyAsync(client, member);
                _ = CopyAsync(member, client);
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The test has ended.
        }
    }

    private static async Task CopyAsync(Socket from, Socket to)
    {
        byte[] buffer = new byte[64 * 1024];
        try
        {
            for (int read; (read = await from.ReceiveAsync(buffer)) > 0;)
            {
                for (int sent = 0; sent < read;)
                {
                    sent += await to.SendAsync(buffer.AsMemory(sent, read - sent));
                }
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // One side has closed the connection, or the test has called Cut.
        }

        from.Dispose();
        to.Dispose();
    }
}
