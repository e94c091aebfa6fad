using System.Diagnostics;

namespace Quorate.Bench;

/// <summary>What a command of the <c>etcdctl</c> beside the server's program costs, as in a script's loop.</summary>
internal static class CommandRows
{
    private const int ShortRuns = 20;

    public static IReadOnlyList<Row> All { get; } =
    [
        Etcdctl("etcdctl-put", ShortRuns, "put", "key", "value"),
        Etcdctl("etcdctl-get", ShortRuns, "get", "bench/00000000"),
        Etcdctl("etcdctl-list", 3, "get", "--prefix", "bench/"),
        Etcdctl("etcdctl-lock", ShortRuns, "lock", "name", "true"),
    ];

    private static Row Etcdctl(string name, int runs, params string[] arguments) =>
        new(name, Group.Common, (server, _) => Measure(server, runs, arguments));

    /// <summary>Returns the medians. The CPU includes the processes that the command has started and awaited.</summary>
    private static Figure[] Measure(ServerUnderTest server, int runs, string[] arguments)
    {
        List<Figure> figures = [];
        for (int run = 0; run < runs; run++)
        {
            TimeSpan cpu = CpuClock.OfEndedChildren();
            long start = Stopwatch.GetTimestamp();
            server.RunEtcdctl(arguments);
            figures.Add(new("ms", Stopwatch.GetElapsedTime(start).TotalMilliseconds));
            figures.Add(new("CPU ms", (CpuClock.OfEndedChildren() - cpu).TotalMilliseconds));
        }

        return Figure.Medians(figures);
    }
}
