using System.Diagnostics;
using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>What the processes cost apart from a heavy load: idle, at a low rate, and after fixed work.</summary>
internal static class ProcessRows
{
    private const int SlowCallsPerSecond = 200;
    private const int FixedCalls = 100_000;

    public static IReadOnlyList<Row> All { get; } =
    [
        new("put-slow", Group.Common, PutSlowly) { IsPaced = true },
        new("keepalive-slow", Group.Common, RenewSlowly) { IsPaced = true },
        new("connect-slow", Group.Common, ConnectSlowly) { IsPaced = true },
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
        return CallSlowly(server, duration, number => connection.Ask(Requests.PutOf(number % Requests.KeyCount)) > 0);
    }

    /// <summary>Renews one lease on one stream to the leader, so that no renewal shares its confirmation with another.</summary>
    private static Figure[] RenewSlowly(ServerUnderTest server, TimeSpan duration)
    {
        KeepAliveLoad.Grant(server, leases: 1);
        string leader = server.Addresses.First(address =>
            StatusResponse.Parser.ParseFrom(ServerUnderTest.Ask(address, Requests.Status, new StatusRequest())) is var status
            && status.Leader == status.Header.MemberId);
        using var connection = new LeanConnection(leader, 2379, Requests.KeepAlive);
        uint stream = connection.Open();
        var counter = new MessageCounter();
        return CallSlowly(server, duration, _ =>
        {
            connection.Send(stream, new LeaseKeepAliveRequest { ID = 1 }.ToByteArray());
            connection.Flush();
            int responses = 0;
            while (responses == 0)
            {
                connection.Receive((_, data) => responses += counter.Take(data), _ => throw new IOException("the stream ended"));
            }

            return true;
        });
    }

    /// <summary>Each call has a connection, and with TLS a handshake, of its own.</summary>
    private static Figure[] ConnectSlowly(ServerUnderTest server, TimeSpan duration) => CallSlowly(server, duration, _ =>
    {
        using var connection = new LeanConnection(server.Addresses[0], 2379, Requests.Range);
        return connection.Ask(Requests.RangeOf(0, isSerializable: true)) > 0;
    });

    /// <param name="call">Makes the call of that number, and returns whether it was answered.</param>
    private static Figure[] CallSlowly(ServerUnderTest server, TimeSpan duration, Func<int, bool> call)
    {
        List<double> latencies = [];
        int errors = 0;
        TimeSpan before = server.CpuTime();
        var watch = Stopwatch.StartNew();
        for (; watch.Elapsed < duration; Thread.Sleep(1000 / SlowCallsPerSecond))
        {
            long start = Stopwatch.GetTimestamp();
            errors += call(latencies.Count) ? 0 : 1;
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
}
