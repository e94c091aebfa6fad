using System.Diagnostics;
using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>What a whole compaction or defragmentation costs, on a history of random overwrites.</summary>
internal static class MaintenanceRows
{
    private const int TransactionBytes = 16_000;

    public static IReadOnlyList<Row> All { get; } =
    [
        new("compact100k", Group.Own, (server, _) => Compact(server, keys: 100_000)),
        new("compact1m", Group.Own, (server, _) => Compact(server, keys: 1_000_000)),
        new("defragment3k", Group.Own, (server, _) => Defragment(server)),
    ];

    /// <summary>The first compaction removes half of the rows. The second is the routine one, after a few more writes.</summary>
    private static Figure[] Compact(ServerUnderTest server, int keys)
    {
        const int ValueSize = 100;
        Fill(server, keys, ValueSize);
        Figure[] first = Measure("first");
        Write(server, new Random(2).GetItems<int>([.. Enumerable.Range(0, keys)], keys / 20), ValueSize);
        return [.. first, .. Measure("second")];

        Figure[] Measure(string name)
        {
            // What the writes have started must not count.
            Thread.Sleep(TimeSpan.FromSeconds(3));
            (TimeSpan cpu, var watch) = (server.CpuTime(), Stopwatch.StartNew());
            server.Compact(waits: true);
            TimeSpan used = server.CpuTime() - cpu;
            return [new($"{name}: s", watch.Elapsed.TotalSeconds), new($"{name}: CPU ms", used.TotalMilliseconds)];
        }
    }

    private static Figure[] Defragment(ServerUnderTest server)
    {
        Fill(server, keys: 100_000, valueSize: 3000);
        server.Compact(waits: true);
        using var writer = new LeanConnection(server.Addresses[0], 2379, Requests.Put);
        (TimeSpan cpu, var watch) = (server.CpuTime(), Stopwatch.StartNew());
        Task defragmenting = Task.Run(() => server.Ask(Requests.Defragment, new DefragmentRequest()));
        double longest = 0;
        while (Task.WaitAny([defragmenting], millisecondsTimeout: 10) < 0)
        {
            TimeSpan sent = watch.Elapsed;
            writer.Ask(Requests.PutOf(0));
            longest = Math.Max(longest, (watch.Elapsed - sent).TotalMilliseconds);
        }

        defragmenting.GetAwaiter().GetResult();
        return
        [
            new("s", watch.Elapsed.TotalSeconds), new("CPU ms", (server.CpuTime() - cpu).TotalMilliseconds),
            new("longest put, ms", longest), new("MB afterwards", server.Status().DbSize / 1e6),
        ];
    }

    private static void Fill(ServerUnderTest server, int keys, int valueSize)
    {
        var random = new Random(1);
        int[] all = [.. Enumerable.Range(0, keys)];
        random.Shuffle(all);
        Write(server, [.. all, .. random.GetItems(all, keys)], valueSize);
    }

    private static void Write(ServerUnderTest server, int[] keys, int valueSize)
    {
        int[][] chunks = [.. keys.Chunk(TransactionBytes / (valueSize + 50))];
        var load = new UnaryLoad(server, Requests.Txn, chunks.Length, Encode) { SendsEachOnce = true, Streams = 2 };
        if (load.Run(TimeSpan.Zero).Errors > 0)
        {
            throw new IOException("a transaction has failed");
        }

        byte[] Encode(int chunk) => new TxnRequest
        {
            Success = { chunks[chunk].Distinct().Select(key => new RequestOp { RequestPut = Requests.PutOf(key, valueSize) }) },
        }.ToByteArray();
    }
}
