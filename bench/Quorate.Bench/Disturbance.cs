using Google.Protobuf;

namespace Quorate.Bench;

/// <summary>Something that a server does over and over while others write.</summary>
public sealed class Disturbance : IDisposable
{
    private readonly Thread _thread;
    private readonly LeanConnection _connection;
    private volatile bool _isOver;
    private int _rounds;

    /// <param name="request">The next request, from how many there were.</param>
    public Disturbance(ServerUnderTest server, string method, Func<int, IMessage> request)
    {
        _connection = new LeanConnection(server.Addresses[0], 2379, method);
        _thread = new Thread(() => Run(request)) { IsBackground = true };
        _thread.Start();
    }

    /// <summary>How often it was done to the end.</summary>
    public int Rounds => _rounds;

    public void Dispose()
    {
        _isOver = true;
        _connection.Dispose();
        _thread.Join();
    }

    private void Run(Func<int, IMessage> request)
    {
        try
        {
            while (!_isOver)
            {
                _connection.Ask(request(_rounds));
                _rounds++;
            }
        }
        catch (Exception error) when (error is IOException or System.Net.Sockets.SocketException or ObjectDisposedException)
        {
            // It was broken off.
        }
    }
}
