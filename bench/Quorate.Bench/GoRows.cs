using System.Diagnostics;

namespace Quorate.Bench;

/// <summary>The rows whose load comes from etcd's Go client, through the program in bench/go-load.</summary>
internal static class GoRows
{
    /// <summary>May read and write the keys of the common rows, and no others.</summary>
    public const string User = "bench";

    public const string Login = $"-user={User}:{Users.Password}";

    private const string Range = "-operation=range";

    /// <summary>For a load that something other than time ends.</summary>
    private static readonly TimeSpan s_timeLimit = TimeSpan.FromMinutes(10);

    public static IReadOnlyList<Row> All { get; } =
    [
        // First, while both servers have the same history.
        Timed("go-list10000", "-operation=list", "-connections=6", "-callers=6"),
        Timed("go-put"),
        Timed("go-range", Range),
        Timed("go-put-auth", Login) with { Group = Group.Authenticated },
        Timed("go-range-auth", Range, Login) with { Group = Group.Authenticated },
        Timed("go-put-slow", "-rate=150", "-connections=3", "-callers=3") with { IsPaced = true },
        Timed("go-put-alone", "-connections=1", "-callers=1"),
        Timed("go-connect", "-operation=connect", "-connections=3", "-callers=3"),
        Timed("go-put15k", "-callers=48", "-value-size=15000", "-prefix=pods/", "-keys=1000"),
        new("go-memory", Group.Own, (server, _) => MemoryAfterLoad(server)),
    ];

    private static Row Timed(string name, params string[] flags) => new(name, Group.Common, (server, duration) =>
        Profile.IsEnabled ? ProfileUnderLoad(server, duration, flags) : RunWithThreads(server, duration, flags));

    /// <summary>More cores help until one of Quorate's loops fills a core. Go's threads do not tell what they run.</summary>
    private static Figure[] RunWithThreads(ServerUnderTest server, TimeSpan duration, string[] flags)
    {
        Dictionary<string, TimeSpan> before = server.Threads().ToDictionary(thread => thread.Folder, thread => thread.Cpu);
        Sample sample = Run(server, duration, flags);
        TimeSpan? busiest = server.Threads()
            .Where(thread => thread.Name is "member" or "log-writer" or "applier" or "committer" or "peer-reader")
            .Max(thread => (TimeSpan?)thread.Cpu - before.GetValueOrDefault(thread.Folder));
        return busiest is { } time
            ? [.. sample.Figures, new("busiest loop, us/call", time.TotalMicroseconds / sample.Latencies.Length)]
            : sample.Figures;
    }

    /// <summary>Both servers get the same number of calls, however long they take.</summary>
    private static Figure[] MemoryAfterLoad(ServerUnderTest server)
    {
        const int Total = 100_000;
        int failed = CountFailures() + CountFailures(Range);
        return failed == 0 ? [new("own MiB of all", server.SumMiB("RssAnon"))] : throw new IOException($"{failed} calls failed");

        int CountFailures(params string[] flags) =>
            Total - Run(server, s_timeLimit, [$"-total={Total}", .. flags]).Latencies.Length;
    }

    /// <summary>The load runs until the profiler is done, because that can take seconds to start.</summary>
    private static Figure[] ProfileUnderLoad(ServerUnderTest server, TimeSpan duration, string[] flags)
    {
        using Process load = Start(server, s_timeLimit, flags);
        try
        {
            return Profile.Take(server, duration);
        }
        finally
        {
            load.Kill();
            load.WaitForExit();
        }
    }

    private static Sample Run(ServerUnderTest server, TimeSpan duration, string[] flags)
    {
        using Process load = Start(server, duration, flags);
        TimeSpan before = server.CpuTime();
        var watch = Stopwatch.StartNew();
        int errors = int.Parse(ReadLine(load)["done ".Length..]);
        (TimeSpan time, TimeSpan cpu) = (watch.Elapsed, server.CpuTime() - before);
        string[] latencies = load.StandardOutput.ReadToEnd().Split('\n', StringSplitOptions.RemoveEmptyEntries);
        load.WaitForExit();
        return new Sample(time, [.. latencies.Select(double.Parse).Order()], cpu, server.OwnMiB(), errors);
    }

    /// <summary>Returns once the load has connected and logged in.</summary>
    private static Process Start(ServerUnderTest server, TimeSpan duration, string[] flags)
    {
        Process load = Launch(server, [$"-duration={duration.TotalMilliseconds:F0}ms", .. flags]);
        ReadLine(load);
        return load;
    }

    public static Process Launch(ServerUnderTest server, string[] flags)
    {
        string program = Environment.GetEnvironmentVariable("QUORATE_GO_LOAD")
            ?? throw new IOException("run this row through bench/side-by-side, or set QUORATE_GO_LOAD");
        string[] arguments =
        [
            $"-endpoints={string.Join(',', server.Addresses.Select(address => Tls.Url(address, 2379)))}",
            .. Tls.Current is null ? [] : Tls.ClientFlags(server.DirectoryOf(0)),
            .. flags,
        ];
        var start = new ProcessStartInfo(program, arguments) { RedirectStandardInput = true, RedirectStandardOutput = true };
        return Process.Start(start)!;
    }

    public static string ReadLine(Process load) =>
        load.StandardOutput.ReadLine() ?? throw new IOException($"{load.StartInfo.FileName} has failed");
}
