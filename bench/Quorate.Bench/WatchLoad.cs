using System.Diagnostics;
using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>Watchers on streams of some connections, and the messages that they get.</summary>
public sealed class WatchLoad : IDisposable
{
    private const int Connections = 8;
    private const int StreamsPerConnection = 8;

    private readonly ServerUnderTest _server;
    private readonly List<LeanConnection> _connections = [];
    private readonly List<Thread> _threads = [];
    private long _received;
    private long _receivedBytes;

    /// <summary>Creates watchers and returns when the server has acknowledged all.</summary>
    /// <param name="key">What the watcher of a number watches.</param>
    /// <param name="connect">Opens a connection; by default they are spread over the members, without a user.</param>
    public WatchLoad(ServerUnderTest server, int watchers, Func<int, ByteString> key, Func<LeanConnection>? connect = null)
        : this(server, watchers, number => Requests.WatchOf(key(number)), connect)
    {
    }

    /// <summary>The same with a whole request for the watcher of each number.</summary>
    public WatchLoad(ServerUnderTest server, int watchers, Func<int, WatchRequest> request, Func<LeanConnection>? connect = null)
    {
        _server = server;
        int streams = Math.Min(watchers, Connections * StreamsPerConnection);
        for (int index = 0; index < Connections; index++)
        {
            LeanConnection connection = connect?.Invoke()
                ?? new LeanConnection(server.Addresses[index % server.Addresses.Count], 2379, Requests.Watch);
            _connections.Add(connection);
            int first = index;
            var thread = new Thread(() => Run(connection, first, streams, watchers, request)) { IsBackground = true };
            _threads.Add(thread);
            thread.Start();
        }

        Await(watchers);
    }

    /// <summary>Messages so far, those included that acknowledge a watcher.</summary>
    public long Received => Interlocked.Read(ref _received);

    /// <summary>The bytes of all messages so far.</summary>
    public long ReceivedBytes => Interlocked.Read(ref _receivedBytes);

    /// <summary>Puts a key that all watch, again when all have heard of it.</summary>
    public Figure[] FanOut(int watchers, ByteString key, TimeSpan duration)
    {
        using var writer = new LeanConnection(_server.Addresses[0], 2379, Requests.Put);
        byte[] put = new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[256]) }.ToByteArray();
        var latencies = new List<double>();
        TimeSpan cpu = _server.CpuTime();
        var watch = Stopwatch.StartNew();
        long wanted = Received;
        while (watch.Elapsed < duration)
        {
            long start = Stopwatch.GetTimestamp();
            writer.Call(put);
            writer.Flush();
            bool hasEnded = false;
            while (!hasEnded)
            {
                writer.Receive((_, _) => { }, _ => hasEnded = true);
            }

            Await(wanted += watchers);
            latencies.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }

        double events = (double)latencies.Count * watchers;
        latencies.Sort();
        return
        [
            new("events/s", events / watch.Elapsed.TotalSeconds), new("p50 ms to all", latencies[latencies.Count / 2]),
            new("CPU us/event", (_server.CpuTime() - cpu).TotalMicroseconds / events), new("own MiB", _server.OwnMiB()),
        ];
    }

    /// <summary>Waits until so many messages have come.</summary>
    public void Await(long count)
    {
        var spin = new SpinWait();
        while (Received < count)
        {
            spin.SpinOnce(sleep1Threshold: 20);
        }
    }

    public void Dispose()
    {
        foreach (LeanConnection connection in _connections)
        {
            connection.Dispose();
        }

        foreach (Thread thread in _threads)
        {
            thread.Join();
        }
    }

    private void Run(LeanConnection connection, int index, int streams, int watchers, Func<int, WatchRequest> request)
    {
        const int Batch = 500;
        var counters = new Dictionary<uint, MessageCounter>();
        try
        {
            uint[] own = [.. Enumerable.Range(0, streams).Where(stream => stream % Connections == index)
                .Select(_ => connection.Open())];
            int[] numbers = [.. Enumerable.Range(0, watchers).Where(watcher => watcher % streams % Connections == index)];
            long acknowledged = 0;
            foreach (uint stream in own)
            {
                counters[stream] = new MessageCounter();
            }

            void Receive() => connection.Receive((stream, data) =>
            {
                int count = counters[stream].Take(data);
                acknowledged += count;
                Interlocked.Add(ref _received, count);
                Interlocked.Add(ref _receivedBytes, data.Length);
            }, _ => { });
            for (int sent = 0; sent < numbers.Length;)
            {
                int end = Math.Min(sent + Batch, numbers.Length);
                for (; sent < end; sent++)
                {
                    connection.Send(own[sent % own.Length], request(numbers[sent]).ToByteArray());
                }

                connection.Flush();
                while (acknowledged < sent)
                {
                    Receive();
                    connection.Flush();
                }
            }

            while (true)
            {
                connection.Flush();
                Receive();
            }
        }
        catch (Exception error) when (error is IOException or System.Net.Sockets.SocketException or ObjectDisposedException)
        {
            // It was disposed.
        }
    }
}
