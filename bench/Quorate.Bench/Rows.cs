using System.Diagnostics;
using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>What is measured, by name. Rows of a group share a server, in this order.</summary>
public static class Rows
{
    private const int Million = 1_000_000;

    private static readonly TimeSpan s_settling = TimeSpan.FromSeconds(30);

    public static readonly IReadOnlyList<Row> All =
    [
        new("put", Group.Common, Unary(Requests.Put, Requests.Each(number => Requests.PutOf(number)))),
        new("range", Group.Common, Unary(Requests.Range, Requests.Each(number => Requests.RangeOf(number, false)))),
        new("serializable", Group.Common, Unary(Requests.Range, Requests.Each(number => Requests.RangeOf(number, true)))),
        new("txn", Group.Common, Unary(Requests.Txn, Requests.Each(Requests.TxnOf))),
        new("list1000", Group.Common, Unary(Requests.Range, [Requests.List(1000).ToByteArray()], streams: 1)),
        new("list10000", Group.Common, Unary(Requests.Range, [Requests.List(10_000).ToByteArray()], streams: 1)),
        new("list-many", Group.Common, Unary(Requests.Range, [Requests.List(1000).ToByteArray()], streams: 4)),
        new("put-few", Group.Common, Unary(Requests.Put, Requests.Each(number => Requests.PutOf(number)), connections: 1)),
        new("put-one64", Group.Common,
            Unary(Requests.Put, Requests.Each(number => Requests.PutOf(number)), connections: 1, streams: 64)),
        new("range-alone", Group.Common,
            Unary(Requests.Range, Requests.Each(number => Requests.RangeOf(number, false)), connections: 1, streams: 1)),
        new("range-few", Group.Common, Unary(Requests.Range, Requests.Each(number => Requests.RangeOf(number, false)),
            connections: 1)),
        new("put-alone", Group.Common, PutAlone),
        new("put-many", Group.Common, Unary(Requests.Put, Requests.Each(number => Requests.PutOf(number)), connections: 500,
            streams: 2)),
        new("keepalive", Group.Common, (server, duration) =>
        {
            KeepAliveLoad.Grant(server, 1000);
            return KeepAliveLoad.Renew(server, 1000, duration);
        }),
        new("watch1000", Group.Common, FanOut(1000)),
        new("watch10000", Group.Common, FanOut(10_000)),
        new("watch-keys1000", Group.Common, OwnKeys(1000)),
        new("watch-keys10000", Group.Common, OwnKeys(10_000)),
        new("put16k", Group.Common, Unary(Requests.Put, [.. Enumerable.Range(0, 100)
            .Select(number => Requests.PutOf(number, 16 * 1024, "large").ToByteArray())])),
        new("start-empty", Group.Own, (server, duration) =>
        {
            Thread.Sleep(duration);
            return
            [
                new("ms", server.StartTime.TotalMilliseconds), new("CPU ms", server.CpuTime().TotalMilliseconds),
                new("own MiB when idle", server.OwnMiB()),
            ];
        }),
        new("values-small", Group.Own, MemoryAfter(valueSize: 100)),
        new("values-large", Group.Own, MemoryAfter(valueSize: 1_000_000)),
        new("watchers100k", Group.Own, Watchers(Million / 10)),
        new("watchers1m", Group.Own, Watchers(Million)),
        new("leases100k", Group.Own, Leases(Million / 10)),
        new("leases1m", Group.Own, Leases(Million)),
        new("keys10m", Group.Own, (server, duration) => [.. MemoryOfKeys(server, 10 * Million), .. Restarted(server, duration)]),
        new("keys1m", Group.Million, (server, _) => MemoryOfKeys(server, Million)),
        new("quiet", Group.Million, Disturbed(null)),
        new("behind", Group.Million, Behind),
        new("long-range", Group.Million, Disturbed(server =>
            new Disturbance(server, Requests.Range, _ => Requests.List(0, "million")))),
        new("snapshot", Group.Million, Disturbed(server => new Disturbance(server, Requests.Snapshot, _ =>
            new SnapshotRequest()))),
        new("compact", Group.Million, Disturbed(server => new Disturbance(server, Requests.Compact,
            round => new CompactionRequest { Revision = Million / 2 + (round * 10_000), Physical = true }))),
        new("defragment", Group.Million, Disturbed(server =>
            new Disturbance(server, Requests.Defragment, _ => new DefragmentRequest()))),
        new("start1m", Group.Million, Restart),
    ];

    /// <summary>Warms a server up, and writes the keys that the common rows read: in order, then at random.</summary>
    public static void Fill(ServerUnderTest server)
    {
        byte[][] puts = Requests.Each(number => Requests.PutOf(number));
        new UnaryLoad(server, Requests.Put, puts) { SendsEachOnce = true }.Run(TimeSpan.Zero);
        byte[][] overwrites = new Random(1).GetItems(puts, 5 * puts.Length);
        new UnaryLoad(server, Requests.Put, overwrites) { SendsEachOnce = true }.Run(TimeSpan.Zero);
    }

    /// <summary>
    /// One client that waits for each answer, beside the least that this takes: a sync and a call without work. In a cluster
    /// a second such call stands for the round trip to a peer.
    /// </summary>
    private static Figure[] PutAlone(ServerUnderTest server, TimeSpan duration)
    {
        Sample Alone(string method, byte[][] messages, TimeSpan time) =>
            new UnaryLoad(server, method, messages) { Connections = 1, Streams = 1 }.Run(time);

        Sample puts = Alone(Requests.Put, Requests.Each(number => Requests.PutOf(number)), duration);
        byte[] read = Requests.RangeOf(0, isSerializable: true).ToByteArray();
        double call = Alone(Requests.Range, [read], duration / 4).Percentile(0.5);
        double sync = DiskProbe.MedianAppend(Path.GetTempFileName(), duration / 4);
        return
        [
            .. puts.Figures, new("fdatasync p50 ms", sync), new("bare call p50 ms", call),
            new("put / floor", puts.Percentile(0.5) / (sync + (server.Addresses.Count > 1 ? 2 * call : call))),
        ];
    }

    /// <summary>The memory after a thousand puts, and after the server has been idle for long enough to give some back.</summary>
    private static Func<ServerUnderTest, TimeSpan, Figure[]> MemoryAfter(int valueSize) => (server, _) =>
    {
        new UnaryLoad(server, Requests.Put, 1000, number => Requests.PutOf(number, valueSize).ToByteArray())
        {
            SendsEachOnce = true,
            Streams = 1,
        }.Run(TimeSpan.Zero);
        double loaded = server.OwnMiB();
        Thread.Sleep(s_settling);
        return [new("own MiB", loaded), new("own MiB when idle", server.OwnMiB())];
    };

    private static Func<ServerUnderTest, TimeSpan, Figure[]> Unary(string method, byte[][] messages, int connections = 16,
        int streams = 16) =>
        (server, duration) => new UnaryLoad(server, method, messages)
        {
            Connections = connections,
            Streams = streams
        }.Run(duration).Figures;

    private static Func<ServerUnderTest, TimeSpan, Figure[]> FanOut(int watchers) => (server, duration) =>
    {
        ByteString key = ByteString.CopyFromUtf8("watched");
        using var watches = new WatchLoad(server, watchers, _ => key);
        return watches.FanOut(watchers, key, duration);
    };

    /// <summary>Puts continue as fast as they do, and each has one watcher who hears of it.</summary>
    private static Func<ServerUnderTest, TimeSpan, Figure[]> OwnKeys(int watchers) => (server, duration) =>
    {
        using var watches = new WatchLoad(server, watchers, number => Requests.Key("bench", number));
        byte[][] puts = [.. Requests.Each(number => Requests.PutOf(number)).Take(watchers)];
        return new UnaryLoad(server, Requests.Put, puts).Run(duration).Figures;
    };

    /// <summary>What watchers of a key each take, and puts beside them, each of which one of them hears of.</summary>
    private static Func<ServerUnderTest, TimeSpan, Figure[]> Watchers(int count) => (server, duration) =>
    {
        double before = server.OwnMiB();
        var watch = Stopwatch.StartNew();
        using var watches = new WatchLoad(server, count, number => Requests.Key("bench", number));
        Figure[] own = [new("bytes/watcher", BytesOfEach(server, before, count)),
            new("created/s", count / watch.Elapsed.TotalSeconds)];
        return [.. own, .. Disturbed(null)(server, duration)];
    };

    /// <summary>What leases take, how fast they are granted and renewed, and a start with them.</summary>
    private static Func<ServerUnderTest, TimeSpan, Figure[]> Leases(int count) => (server, duration) =>
    {
        double before = server.OwnMiB();
        Sample granted = KeepAliveLoad.Grant(server, count);
        Figure[] own =
        [
            new("bytes/lease", BytesOfEach(server, before, count)), new("grants/s", count / granted.Time.TotalSeconds),
            new("CPU us/grant", granted.Cpu.TotalMicroseconds / count),
        ];
        Figure[] renewed = KeepAliveLoad.Renew(server, count, duration);
        return [.. own, .. renewed, .. Restarted(server, duration)];
    };

    private static double BytesOfEach(ServerUnderTest server, double before, int count) =>
        (server.OwnMiB() - before) * (1 << 20) / count;

    /// <summary>Fills a server with keys, each in a revision of its own.</summary>
    private static Figure[] MemoryOfKeys(ServerUnderTest server, int keys)
    {
        double before = server.OwnMiB();
        var puts = new UnaryLoad(server, Requests.Put, keys, number => Requests.PutOf(number, 64, "million").ToByteArray())
        {
            SendsEachOnce = true,
            Streams = 32,
        };
        Sample sample = puts.Run(TimeSpan.Zero);
        return
        [
            new("own MiB", server.OwnMiB()),
            new("bytes/key", BytesOfEach(server, before, keys)), new("puts/s", keys / sample.Time.TotalSeconds),
        ];
    }

    private static IEnumerable<Figure> Restarted(ServerUnderTest server, TimeSpan duration) =>
        Restart(server, duration).Select(figure => figure with { Name = $"restart: {figure.Name}" });

    /// <summary>Puts of few clients, whose latency tells what holds them up.</summary>
    private static Func<ServerUnderTest, TimeSpan, Figure[]> Disturbed(Func<ServerUnderTest, Disturbance>? disturb) =>
        (server, duration) =>
    {
        using Disturbance? disturbance = disturb?.Invoke(server);
        Sample sample = new UnaryLoad(server, Requests.Put, Requests.Each(number => Requests.PutOf(number)))
        {
            Connections = 4,
            Streams = 4
        }.Run(duration);
        return [.. sample.Figures, new("max ms", sample.Percentile(1)), .. disturbance is null ? (Figure[])[]
            : [new("rounds", disturbance.Rounds)]];
    };

    private static Figure[] Behind(ServerUnderTest server, TimeSpan duration)
    {
        using var connection = new LeanConnection(server.Addresses[0], 2379, Requests.Watch);
        long received = 0;
        var thread = new Thread(() =>
        {
            uint stream = connection.Open();
            connection.Send(stream, Requests.WatchOf(ByteString.CopyFromUtf8("million/"), 2, ByteString.CopyFromUtf8("million0"))
                .ToByteArray());
            try
            {
                while (true)
                {
                    connection.Flush();
                    connection.Receive((_, data) => received += data.Length, _ => { });
                }
            }
            catch (Exception error) when (error is IOException or System.Net.Sockets.SocketException or ObjectDisposedException)
            {
                // It was disposed.
            }
        });
        thread.Start();
        Figure[] figures = Disturbed(null)(server, duration);
        connection.Dispose();
        thread.Join();
        return [.. figures, new("MiB of history", received / (double)(1 << 20))];
    }

    private static Figure[] Restart(ServerUnderTest server, TimeSpan duration)
    {
        server.Stop();
        server.Start();
        return [new("ms", server.StartTime.TotalMilliseconds), new("own MiB", server.OwnMiB())];
    }
}
