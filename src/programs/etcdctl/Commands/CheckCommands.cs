using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "check perf" and "check datascale", which test a cluster under load (spec 07 §11.2).</summary>
internal static class CheckCommands
{
    private static readonly Flag<string> s_load = Flag.Text("load", "s",
        "Size of the test workload: s (small), m (medium), l (large) or xl (extra large)").Suggest("s", "m", "l", "xl");
    private static readonly Flag<string> s_prefix = Flag.Text("prefix", "",
        "Prefix of the test keys, which are deleted afterwards");
    private static readonly Flag<bool> s_autoCompact = Flag.Boolean("auto-compact",
        "After the test, compact the revision history of all keys in the cluster, not only of the test keys");
    private static readonly Flag<bool> s_autoDefrag = Flag.Boolean("auto-defrag",
        "After the test, defragment the member at each endpoint");

    private const int PairSize = 1024;

    /// <summary>How long "check perf" waits for the deletion of its test keys after a signal has interrupted it.</summary>
    private static readonly TimeSpan s_cleanupTimeout = TimeSpan.FromSeconds(5);

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("check perf", "[options]", "Writes keys at a fixed rate for 60 seconds, and checks the throughput and latency",
            "etcdctl check perf --load=m", flags => Flags(flags, "perf"), PerformanceAsync),
        new("check datascale", "[options]", "Writes many keys, and reports how much the memory use of the first endpoint grows",
            "etcdctl check datascale --load=s", flags => Flags(flags, "datascale"), DataScaleAsync),
    ];

    private static void Flags(FlagSet flags, string name) => flags
        .Add(s_load, s_prefix.WithDefault($"/etcdctl-check-{name}/"), s_autoCompact, s_autoDefrag);

    private static T Load<T>(CtlContext context, T small, T medium, T large, T largest) => context.Flags.Get(s_load) switch
    {
        "s" or "small" => small,
        "m" or "medium" => medium,
        "l" or "large" => large,
        "xl" or "xLarge" => largest,
        var other => throw new CommandException(ExitCodes.BadFeature, $"unknown load option {other}"),
    };

    private static async Task<int> PerformanceAsync(CtlContext context)
    {
        const int Seconds = 60;
        (int limit, int clients) = Load(context, (150, 50), (1000, 200), (8000, 500), (15000, 1000));
        string prefix = context.Flags.Get(s_prefix);
        await RequireNoKeysAsync(context, prefix, $"'etcdctl del --prefix {prefix}'").ConfigureAwait(false);
        await using EtcdClient client = await context.ConnectAsync(rotates: true).ConfigureAwait(false);
        using var signals = new SignalCancellation();
        var run = new LoadRun(client, prefix, limit, clients, TimeSpan.FromSeconds(Seconds));
        long started = Stopwatch.GetTimestamp();
        using (new ProgressBar(() => Stopwatch.GetElapsedTime(started).TotalSeconds / Seconds))
        {
            await run.RunAsync(signals.Token).ConfigureAwait(false);
        }

        Task<long> clearing = ClearAsync(client, prefix);
        if (signals.Token.IsCancellationRequested && await Task.WhenAny(clearing, Task.Delay(s_cleanupTimeout))
            .ConfigureAwait(false) != clearing)
        {
            throw new CommandException(ExitCodes.Interrupted,
                $"interrupted; the keys of the check are still there: 'etcdctl del --prefix {prefix}' removes them");
        }

        await CleanUpAsync(context, client, await clearing.ConfigureAwait(false)).ConfigureAwait(false);
        return Report(context, run, limit) ? ExitCodes.Success : ExitCodes.Error;
    }

    private static bool Report(CtlContext context, LoadRun run, int limit)
    {
        bool passes = true;
        void Line(bool isGood, string text)
        {
            passes &= isGood;
            context.Printer.Line(text);
        }

        if (run.Errors.Count > 0)
        {
            Line(false, "FAIL: too many errors");
            foreach ((string error, int count) in run.Errors)
            {
                context.Printer.Line($"FAIL: ERROR({error}) -> {count}");
            }
        }

        double[] seconds = [.. run.Latencies.Select(latency => latency.TotalSeconds)];
        double mean = seconds.DefaultIfEmpty().Average(), slowest = seconds.DefaultIfEmpty().Max();
        double deviation = Math.Sqrt(seconds.Select(each => (each - mean) * (each - mean)).DefaultIfEmpty().Average());
        long throughput = (long)(seconds.Length / run.Elapsed.TotalSeconds) + 1;
        Line(throughput > limit * 0.9, throughput > limit * 0.9
            ? $"PASS: Throughput is {throughput} writes/s" : $"FAIL: Throughput too low: {throughput} writes/s");
        Line(slowest <= 0.5, Invariant(slowest <= 0.5 ? "PASS: Slowest request took " : "Slowest request took too long: ",
            slowest));
        Line(deviation <= 0.1, Invariant(deviation <= 0.1 ? "PASS: Stddev is " : "Stddev too high: ", deviation));
        context.Printer.Line(passes ? "PASS" : "FAIL");
        return passes;
    }

    private static string Invariant(string text, double seconds) =>
        text + seconds.ToString("0.000000", CultureInfo.InvariantCulture) + "s";

    private static async Task<int> DataScaleAsync(CtlContext context)
    {
        (int keys, int clients) = Load(context, (10_000, 50), (100_000, 200), (1_000_000, 500), (3_000_000, 1000));
        string prefix = context.Flags.Get(s_prefix);
        await RequireNoKeysAsync(context, prefix, $"etcdctl del --prefix {prefix}").ConfigureAwait(false);
        await using EtcdClient client = await context.ConnectAsync(rotates: true).ConfigureAwait(false);
        if (await MemoryAsync(client).ConfigureAwait(false) is not { } before)
        {
            context.Printer.Line("FAIL: Could not read process_resident_memory_bytes before the put operations.");
            return ExitCodes.Error;
        }

        context.Printer.Line($"Start data scale check for work load [{keys} key-value pairs, "
            + $"{PairSize} bytes per key-value, {clients} concurrent clients].");
        long written = 0;
        using (new ProgressBar(() => (double)Interlocked.Read(ref written) / keys))
        {
            await Parallel.ForAsync(0, keys, new ParallelOptions { MaxDegreeOfParallelism = clients }, async (_, cancellation) =>
            {
                byte[] pair = RandomNumberGenerator.GetBytes(PairSize - prefix.Length);
                await client.PutAsync((byte[])[.. System.Text.Encoding.UTF8.GetBytes(prefix), .. pair[..256]], pair[256..], 0,
                    cancellation).ConfigureAwait(false);
                Interlocked.Increment(ref written);
            }).ConfigureAwait(false);
        }

        double? after = await MemoryAsync(client).ConfigureAwait(false);
        long revision = await ClearAsync(client, prefix).ConfigureAwait(false);
        await CleanUpAsync(context, client, revision).ConfigureAwait(false);
        if (after is not { } size)
        {
            context.Printer.Line("FAIL: Could not read process_resident_memory_bytes after the put operations.");
            return ExitCodes.Error;
        }

        string megabytes = ((size - before) / (1 << 20)).ToString("0.00", CultureInfo.InvariantCulture);
        context.Printer.Line($"PASS: Approximate system memory used : {megabytes} MB.");
        return ExitCodes.Success;
    }

    /// <summary>Only this first call has a timeout. One that ended the load would leave its keys behind.</summary>
    private static async Task RequireNoKeysAsync(CtlContext context, string prefix, string remedy)
    {
        await using EtcdClient client = await context.ConnectAsync(
            adjust: options => options with { CallTimeout = CtlCommand.ExplicitTimeout(context.Flags) }).ConfigureAwait(false);
        if (await client.CountAsync(KeyRange.Prefix(prefix)).ConfigureAwait(false) > 0)
        {
            throw new CommandException(ExitCodes.InvalidInput,
                $"prefix {GoText.Quote(prefix)} has keys. Delete with {remedy} first");
        }
    }

    private static async Task<long> ClearAsync(EtcdClient client, string prefix)
    {
        TransactionResult result = await client.CommitAsync(new EtcdTransaction().Then(Operation.Delete(KeyRange.Prefix(prefix))))
            .ConfigureAwait(false);
        return result.Revision;
    }

    private static async Task CleanUpAsync(CtlContext context, EtcdClient client, long revision)
    {
        if (context.Flags.Get(s_autoCompact))
        {
            context.Printer.Line($"Compacting with revision {revision}");
            await client.CompactAsync(revision, isPhysical: true).ConfigureAwait(false);
            context.Printer.Line($"Compacted with revision {revision}");
        }

        foreach (string endpoint in context.Flags.Get(s_autoDefrag) ? context.Endpoints : [])
        {
            await using EtcdClient one = await context.ConnectToOneAsync(endpoint).ConfigureAwait(false);
            context.Printer.Line($"Defragmenting {GoText.Quote(endpoint)}");
            await one.DefragmentAsync().ConfigureAwait(false);
            context.Printer.Line($"Defragmented {GoText.Quote(endpoint)}");
        }
    }

    /// <summary>Returns the resident memory of the first endpoint in bytes, from its metrics; null if that fails.</summary>
    internal static async Task<double?> MemoryAsync(EtcdClient client)
    {
        string endpoint = client.Connection.Endpoints.GivenOrMovedTo[0];
        byte[]? metrics = await MemberHttp.TryGetAsync(client.Connection, endpoint, "/metrics", default)
            .ConfigureAwait(false);
        string? line = Encoding.UTF8.GetString(metrics ?? []).Split('\n').FirstOrDefault(each =>
            each.StartsWith("process_resident_memory_bytes ", StringComparison.Ordinal));
        return line is null ? null : double.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture);
    }

    /// <summary>Puts random keys at a fixed total rate, from several concurrent clients.</summary>
    private sealed class LoadRun(EtcdClient client, string prefix, int limit, int clients, TimeSpan duration)
    {
        private readonly Lock _lock = new();
        private long _next;

        public List<TimeSpan> Latencies { get; } = [];

        public Dictionary<string, int> Errors { get; } = [];

        public TimeSpan Elapsed { get; private set; }

        public async Task RunAsync(CancellationToken stopped)
        {
            long start = Stopwatch.GetTimestamp();
            await Task.WhenAll(Enumerable.Range(0, clients).Select(_ => WorkAsync(start, stopped))).ConfigureAwait(false);
            Elapsed = Stopwatch.GetElapsedTime(start);
        }

        private async Task WorkAsync(long start, CancellationToken stopped)
        {
            byte[] value = RandomNumberGenerator.GetBytes(PairSize);
            while (!stopped.IsCancellationRequested)
            {
                TimeSpan due = TimeSpan.FromSeconds((double)Interlocked.Increment(ref _next) / limit);
                if (due > duration)
                {
                    return;
                }

                TimeSpan pause = due - Stopwatch.GetElapsedTime(start);
                if (pause > TimeSpan.Zero)
                {
                    await Task.Delay(pause, stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }

                await PutAsync(value).ConfigureAwait(false);
            }
        }

        private async Task PutAsync(byte[] value)
        {
            byte[] key = [.. System.Text.Encoding.UTF8.GetBytes(prefix), .. RandomNumberGenerator.GetBytes(256)];
            long asked = Stopwatch.GetTimestamp();
            string? error = null;
            try
            {
                await client.PutAsync(key, value).ConfigureAwait(false);
            }
            catch (EtcdException failure)
            {
                error = ErrorText.Of(failure);
            }

            TimeSpan took = Stopwatch.GetElapsedTime(asked);
            lock (_lock)
            {
                if (error is null)
                {
                    Latencies.Add(took);
                }
                else
                {
                    Errors[error] = Errors.GetValueOrDefault(error) + 1;
                }
            }
        }
    }
}
