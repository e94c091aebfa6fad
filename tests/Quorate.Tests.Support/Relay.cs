using System.Net;
using System.Net.Sockets;

namespace Quorate.Tests.Support;

/// <summary>Forwards connections to a member. A test can cut them to simulate a network failure.</summary>
internal sealed class Relay : IAsyncDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-relay-").FullName;
    private volatile string _target;
    private readonly Lock _lock = new();
    private readonly List<Socket> _open = [];
    private readonly Socket _listener;
    private readonly TaskCompletionSource _resumed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile int _hungConnections;
    private bool _isCut;

    /// <param name="place">Where to listen; null for a <see cref="LocalSocket"/>.</param>
    public Relay(string target, EndPoint? place = null)
    {
        _target = target;
        place ??= LocalSocket.In(_directory);
        _listener = LocalSocket.For(place);
        _listener.Bind(place);
        Endpoint = LocalSocket.Format(_listener.LocalEndPoint!);
        _listener.Listen();
        _ = AcceptAsync();
    }

    public string Endpoint { get; }

    /// <summary>The number of connections that clients have opened, including those that were closed at once.</summary>
    public int Connections { get; private set; }

    public ushort Port => (ushort)((IPEndPoint)_listener.LocalEndPoint!).Port;

    /// <summary>Forwards nothing more on the first connections until <see cref="Resume"/>, like a paused member.</summary>
    public void Hang(int connections = int.MaxValue) => _hungConnections = connections;

    public void Resume() => _resumed.TrySetResult();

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
                Socket member = LocalSocket.For(LocalSocket.Parse(_target));
                lock (_lock)
                {
                    Connections++;
                    if (_isCut || !TryConnect(member))
                    {
                        client.Dispose();
                        member.Dispose();
                        continue;
                    }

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

    /// <summary>Returns false while the target is down, as during its restart.</summary>
    private bool TryConnect(Socket member)
    {
        try
        {
            member.Connect(LocalSocket.Parse(_target));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private async Task CopyAsync(Socket from, Socket to)
    {
        int number = Connections;
        byte[] buffer = new byte[64 * 1024];
        try
        {
            for (int read; (read = await from.ReceiveAsync(buffer)) > 0;)
            {
                await (number <= _hungConnections ? _resumed.Task : Task.CompletedTask);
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
