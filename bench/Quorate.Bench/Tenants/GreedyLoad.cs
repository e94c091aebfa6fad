using System.Buffers.Binary;
using System.Diagnostics;
using System.Net.Sockets;
using Google.Protobuf;

namespace Quorate.Bench.Tenants;

/// <summary>A tenant who keeps a number of equal calls running on each of some connections, until this is disposed.</summary>
public sealed class GreedyLoad : IDisposable
{
    private const int Prefix = 5;

    private readonly LeanConnection[] _connections;
    private readonly Thread[] _threads;
    private readonly Lock _lock = new();
    private long _bytes;
    private (long Timestamp, long Bytes) _first;
    private (long Timestamp, long Bytes) _last;
    private int _answered;
    private int _ended;

    public GreedyLoad(Tenant tenant, string method, IMessage request, int connections, int calls)
    {
        byte[] framed = [.. new byte[Prefix], .. request.ToByteArray()];
        BinaryPrimitives.WriteInt32BigEndian(framed.AsSpan(1), framed.Length - Prefix);
        _connections = [.. Enumerable.Range(0, connections).Select(_ => tenant.Connect(method))];
        _threads = [.. _connections.Select(connection => new Thread(() => Run(connection, framed, calls)))];
        Array.ForEach(_threads, thread => thread.Start());
    }

    /// <summary>The calls that have succeeded so far.</summary>
    public int Answered => _answered;

    /// <summary>The calls that have ended with an error so far.</summary>
    public int Refused => _ended - _answered;

    /// <summary>
    /// The rate of responses from the end of the first successful call to that of the last, so that a few large ones give a
    /// precise figure too. It is 0 before the second one.
    /// </summary>
    public double BytesPerSecond
    {
        get
        {
            lock (_lock)
            {
                double seconds = Stopwatch.GetElapsedTime(_first.Timestamp, _last.Timestamp).TotalSeconds;
                return seconds > 0 ? (_last.Bytes - _first.Bytes) / seconds : 0;
            }
        }
    }

    public void Dispose()
    {
        Array.ForEach(_connections, connection => connection.Dispose());
        Array.ForEach(_threads, thread => thread.Join());
    }

    private void CountAnswer()
    {
        lock (_lock)
        {
            _last = (Stopwatch.GetTimestamp(), Volatile.Read(ref _bytes));
            if (_answered++ == 0)
            {
                _first = _last;
            }
        }
    }

    private void Run(LeanConnection connection, byte[] framed, int calls)
    {
        var answered = new HashSet<uint>();
        int running = 0;
        DataReceived received = (stream, data) =>
        {
            answered.Add(stream);
            Interlocked.Add(ref _bytes, data.Length);
        };
        Action<uint> ended = stream =>
        {
            running--;
            Interlocked.Increment(ref _ended);
            if (answered.Remove(stream))
            {
                CountAnswer();
            }
        };
        try
        {
            while (true)
            {
                for (; running < calls; running++)
                {
                    connection.Upload(framed, received, ended);
                }

                connection.Flush();
                connection.Receive(received, ended);
            }
        }
        catch (Exception error) when (error is IOException or SocketException or ObjectDisposedException)
        {
            // It was disposed, or the server has given up on it.
        }
    }
}
