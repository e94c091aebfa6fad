using System.Diagnostics;

namespace Quorate.Bench;

/// <summary>The rows whose load comes from etcd's Go client, through the program in bench/go-load.</summary>
internal static class GoRows
{
    /// <summary>May read and write the keys of the common rows, and no others.</summary>
    public const string User = "bench";

    private const string Login = $"-user={User}:{Users.Password}";
    private const string Range = "-operation=range";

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
    {
        Figure[] shares = [];
        Sample sample = Run(server, duration, flags, () => shares = Profile.IsEnabled ? Profile.Take(server, duration) : []);

        // Sampling slows the members down, so the other figures of such a run would mislead.
        return Profile.IsEnabled ? shares : sample.Figures;
    });

    /// <summary>Both servers get the same number of calls, however long they take.</summary>
    private static Figure[] MemoryAfterLoad(ServerUnderTest server)
    {
        const string Total = "-total=100000";
        var limit = TimeSpan.FromHours(1);
        int errors = Run(server, limit, [Total]).Errors + Run(server, limit, [Total, Range]).Errors;
        return errors == 0 ? [new("own MiB of all", server.SumMiB("RssAnon"))] : throw new IOException($"{errors} calls failed");
    }

    private static Sample Run(ServerUnderTest server, TimeSpan duration, string[] flags, Action? meanwhile = null)
    {
        string program = Environment.GetEnvironmentVariable("QUORATE_GO_LOAD")
            ?? throw new IOException("run the go-* rows through bench/side-by-side, or set QUORATE_GO_LOAD");
        string[] arguments =
        [
            $"-endpoints={string.Join(',', server.Addresses.Select(address => Tls.Url(address, 2379)))}",
            $"-duration={duration.TotalMilliseconds:F0}ms", .. Tls.Current is null ? [] : Tls.ClientFlags(server.DirectoryOf(0)),
            .. flags,
        ];
        using Process load = Process.Start(new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true })!;
        string NextLine() => load.StandardOutput.ReadLine() ?? throw new IOException($"{program} has failed");

        NextLine();
        TimeSpan before = server.CpuTime();
        var watch = Stopwatch.StartNew();
        meanwhile?.Invoke();
        int errors = int.Parse(NextLine()["done ".Length..]);
        (TimeSpan time, TimeSpan cpu) = (watch.Elapsed, server.CpuTime() - before);
        string[] latencies = load.StandardOutput.ReadToEnd().Split('\n', StringSplitOptions.RemoveEmptyEntries);
        load.WaitForExit();
        return new Sample(time, [.. latencies.Select(double.Parse).Order()], cpu, server.OwnMiB(), errors);
    }
}
