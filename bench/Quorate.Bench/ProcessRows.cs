using System.Diagnostics;

namespace Quorate.Bench;

/// <summary>What the processes cost apart from a heavy load: idle, at a low rate, after fixed work, and as a command.</summary>
internal static class ProcessRows
{
    private const int SlowPutsPerSecond = 200;
    private const int FixedCalls = 100_000;
    private const int Commands = 40;

    public static IReadOnlyList<Row> All { get; } =
    [
        new("put-slow", Group.Common, PutSlowly) { IsPaced = true },
        new("etcdctl-put", Group.Common, (server, _) => RunCommands(server)),
        new("idle", Group.Own, Idle),
        new("connections", Group.Own, HoldConnections),
        new("memory", Group.Own, (server, _) => MemoryAfterLoad(server)),
    ];

    private static Figure[] Idle(ServerUnderTest server, TimeSpan duration)
    {
        Thread.Sleep(duration);
        TimeSpan before = server.CpuTime();
        Thread.Sleep(4 * duration);
        return [new("CPU ms/s", (server.CpuTime() - before).TotalMilliseconds / (4 * duration.TotalSeconds))];
    }

    /// <summary>The memory of connections that have made one call each.</summary>
    private static Figure[] HoldConnections(ServerUnderTest server, TimeSpan duration)
    {
        const int Count = 2000;
        Thread.Sleep(duration);
        double before = server.OwnMiB();
        List<LeanConnection> open = [];
        while (open.Count < Count)
        {
            open.Add(new LeanConnection(server.Addresses[0], 2379, Requests.Range));
            open[^1].Ask(Requests.RangeOf(0, isSerializable: true));
        }

        Figure fresh = new("KiB each", KiBOfEach());
        Thread.Sleep(4 * duration);
        Figure settled = new("KiB each when idle", KiBOfEach());
        open.ForEach(connection => connection.Dispose());
        return [fresh, settled];

        double KiBOfEach() => (server.OwnMiB() - before) * 1024 / Count;
    }

    /// <summary>Each put finds the members asleep, and has a sync and messages of its own.</summary>
    private static Figure[] PutSlowly(ServerUnderTest server, TimeSpan duration)
    {
        using var connection = new LeanConnection(server.Addresses[0], 2379, Requests.Put);
        List<double> latencies = [];
        int errors = 0;
        TimeSpan before = server.CpuTime();
        var watch = Stopwatch.StartNew();
        for (; watch.Elapsed < duration; Thread.Sleep(1000 / SlowPutsPerSecond))
        {
            long start = Stopwatch.GetTimestamp();
            errors += connection.Ask(Requests.PutOf(latencies.Count % Requests.KeyCount)) == 0 ? 1 : 0;
            latencies.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }

        return new Sample(watch.Elapsed, [.. latencies.Order()], server.CpuTime() - before, server.OwnMiB(), errors).Figures;
    }

    /// <summary>Both servers get the same number of calls, however long they take.</summary>
    private static Figure[] MemoryAfterLoad(ServerUnderTest server)
    {
        void Run(string method, byte[][] messages) =>
            new UnaryLoad(server, method, FixedCalls, number => messages[number % messages.Length]) { SendsEachOnce = true }
                .Run(TimeSpan.Zero);

        Run(Requests.Put, Requests.Each(number => Requests.PutOf(number)));
        Run(Requests.Txn, Requests.Each(Requests.TxnOf));
        Run(Requests.Range, Requests.Each(number => Requests.RangeOf(number, isSerializable: false)));
        return [new("own MiB of all", server.SumMiB("RssAnon")), new("resident MiB of all", server.SumMiB("VmRSS"))];
    }

    /// <summary>Runs the <c>etcdctl</c> that lies beside the server's program, as a script's loop would.</summary>
    private static Figure[] RunCommands(ServerUnderTest server)
    {
        List<double> times = [];
        for (int count = 0; count < Commands; count++)
        {
            long start = Stopwatch.GetTimestamp();
            server.RunEtcdctl("put", "key", "value");
            times.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }

        return [new("ms", times.Order().ElementAt(Commands / 2))];
    }
}
