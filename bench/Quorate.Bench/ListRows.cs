using System.Diagnostics;
using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>What single lists cost: without their values, and as streams.</summary>
internal static class ListRows
{
    private const int Rounds = 21;

    public static IReadOnlyList<Row> All { get; } =
    [
        new("list-keys", Group.Own, ListKeys) { Members = 1 },
        new("list-stream", Group.Own, Stream) { Members = 1 },
    ];

    /// <summary>Kubernetes makes this list to estimate the size of a resource. The first one finds a cold page cache.</summary>
    private static Figure[] ListKeys(ServerUnderTest server, TimeSpan settling)
    {
        Fill(server, keys: 5000, valueSize: 15_000, settling);
        using Process evicting = Process.Start("dd",
            [$"of={server.DirectoryOf(0)}/member/snap/db", "oflag=nocache", "conv=notrunc,fdatasync", "count=0", "status=none"]);
        evicting.WaitForExit();
        using var connection = new LeanConnection(server.Addresses[0], 2379, Requests.Range);
        long before = BytesRead(server);
        return
        [
            new("cold CPU ms", CostOf(server, connection, keysOnly: true)), new("MB read", (BytesRead(server) - before) / 1e6),
            .. Figure.Medians(Enumerable.Range(0, Rounds)
                .Select(_ => new Figure("warm CPU ms", CostOf(server, connection, keysOnly: true)))),
        ];
    }

    /// <summary>A server without RangeStream, such as etcd before 3.7, gets only the figures of Range.</summary>
    private static Figure[] Stream(ServerUnderTest server, TimeSpan settling)
    {
        Fill(server, keys: 60_000, valueSize: 64, settling);
        using LeanConnection range = new(server.Addresses[0], 2379, Requests.Range),
            stream = new(server.Addresses[0], 2379, Requests.RangeStream);
        LeanConnection[] connections = stream.Ask(Requests.List(1)) > 0 ? [range, stream] : [range];
        return Figure.Medians(
            from round in Enumerable.Range(0, Rounds)
            from keysOnly in (bool[])[true, false]
            from connection in connections
            select new Figure($"{(connection == range ? "Range" : "RangeStream")} of {(keysOnly ? "keys" : "pairs")}, CPU ms",
                CostOf(server, connection, keysOnly)));
    }

    private static void Fill(ServerUnderTest server, int keys, int valueSize, TimeSpan settling)
    {
        int[] order = [.. Enumerable.Range(0, keys)];
        new Random(1).Shuffle(order);
        new UnaryLoad(server, Requests.Put, keys, number => Requests.PutOf(order[number], valueSize).ToByteArray())
        {
            SendsEachOnce = true,
        }.Run(TimeSpan.Zero);
        Thread.Sleep(settling);
    }

    private static double CostOf(ServerUnderTest server, LeanConnection connection, bool keysOnly)
    {
        // The time of a thread is exact once the thread sleeps.
        TimeSpan before = server.CpuTime();
        long received = connection.Ask(new RangeRequest(Requests.List(0)) { KeysOnly = keysOnly });
        Thread.Sleep(5);
        return received == 0 ? throw new IOException("a list has failed") : (server.CpuTime() - before).TotalMilliseconds;
    }

    private static long BytesRead(ServerUnderTest server) => long.Parse(File.ReadLines($"/proc/{server.ProcessIds.Single()}/io")
        .Single(line => line.StartsWith("read_bytes:", StringComparison.Ordinal)).Split(' ')[1]);
}
