using System.Runtime.InteropServices;
using Quorate.CommandLine;
using Quorate.Protocol;

namespace Quorate.Etcdutl.Backup;

/// <summary>backup run: follows a cluster until a signal ends it.</summary>
internal static class RunCommand
{
    private static readonly TimeSpan s_shortestInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_sameSignal = TimeSpan.FromSeconds(1);

    public static void Flags(FlagSet flags)
    {
        flags.Add("to", FlagSet.Kind.Text, "", "Required. Folder of the backup, which is made if there is none")
            .Add("keep", FlagSet.Kind.Text, "", "How far back every moment can be restored, such as 7d or 36h; all is kept if it is not given")
            .Add("save-interval", FlagSet.Kind.Duration, "10s", "longest time that a change waits until it is saved")
            .Add("base-interval", FlagSet.Kind.Text, "1d", "time between two base snapshots")
            .Add("metrics-addr", FlagSet.Kind.Text, "", "address and port that serve /metrics, such as 127.0.0.1:9379");
        SourceFlags.Add(flags);
    }

    public static int Run(UtlContext context) => RunAsync(context).GetAwaiter().GetResult();

    /// <summary>A duration as Go writes it, and also in days: 7d, 1d12h.</summary>
    /// <exception cref="CommandException">It is none, or not more than 0.</exception>
    internal static TimeSpan ParseDays(string name, string text)
    {
        int letter = text.IndexOf('d', StringComparison.Ordinal);
        string days = letter < 0 ? "0" : text[..letter], rest = letter < 0 ? text : text[(letter + 1)..];
        TimeSpan time = default;
        return ushort.TryParse(days, out ushort count) && (rest.Length == 0 || Durations.TryParse(rest, out time))
            && time >= TimeSpan.Zero && time.Add(TimeSpan.FromDays(count)) is var all && all > TimeSpan.Zero ? all
            : throw CommandException.BadArguments($"--{name} must be a time such as 7d or 36h, not {GoText.Quote(text)}");
    }

    private static async Task<int> RunAsync(UtlContext context)
    {
        FlagSet flags = context.Flags;
        if (context.Arguments.Count > 0)
        {
            throw CommandException.BadArguments("backup run takes no arguments: the folder is named by --to");
        }

        SourceFlags.ReadEnvironment(flags);
        TimeSpan interval = flags.Duration("save-interval");
        var options = new RunOptions(SourceFlags.Read(flags), interval > s_shortestInterval ? interval : s_shortestInterval,
            ParseDays("base-interval", flags.Text("base-interval")),
            flags.Text("keep") is { Length: > 0 } keep ? ParseDays("keep", keep) : null);
        using var ended = new CancellationTokenSource();
        long endedAt = 0;
        using PosixSignalRegistration interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, End),
            terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, End);
        using var folder = BackupFolder.Claim(flags.Text("to"));
        var report = new RunReport();
        report.Prepare();
        await using IAsyncDisposable? server = flags.Text("metrics-addr") is { Length: > 0 } address
            ? await MetricsServer.StartAsync(address, report.Metrics).ConfigureAwait(false) : null;
        await using var runner = new Runner(folder, options, report);
        Retention.Apply(options.Keep, folder.Path, report);
        await runner.RunAsync(ended.Token).ConfigureAwait(false);
        report.Info("ended", ("saved-revision", (long)report.Revision.Value));
        return ExitCodes.Success;

        // A second signal ends the process at once; but some programs, such as timeout(1), send the first one twice.
        void End(PosixSignalContext signal)
        {
            signal.Cancel = !ended.IsCancellationRequested || Environment.TickCount64 - endedAt < s_sameSignal.TotalMilliseconds;
            endedAt = ended.IsCancellationRequested ? endedAt : Environment.TickCount64;
            ended.Cancel();
        }
    }
}
