using System.Diagnostics;
using System.Security.Cryptography;

namespace Quorate.Bench.Kubernetes;

/// <summary>
/// What a write costs one member under a real API server. Two thirds of the writes renew leases, and the others replace the 10 kB
/// of a config map.
/// </summary>
internal static class ApiServerRows
{
    private const int Callers = 20;
    private const int ObjectsPerCaller = 9;

    public static IReadOnlyList<Row> All { get; } =
    [
        new("apiserver", Group.Own, At(rate: 40)) { IsPaced = true },
        new("apiserver-max", Group.Own, At(double.PositiveInfinity)),
    ];

    private static Func<ServerUnderTest, TimeSpan, Figure[]> At(double rate) => (server, duration) =>
        MeasureAsync(server, rate, duration).GetAwaiter().GetResult();

    private static async Task<Figure[]> MeasureAsync(ServerUnderTest server, double rate, TimeSpan duration)
    {
        using var api = new ApiServer(server);
        await api.WaitUntilReadyAsync();
        for (int number = 0; number < Callers * ObjectsPerCaller; number++)
        {
            await api.CreateAsync(CollectionOf(number), NewVersionOf(number));
        }

        (TimeSpan cpu, TimeSpan apiCpu, long wakeUps) = (server.CpuTime(), api.CpuTime, server.WakeUps());
        var disk = new DiskCounter(server.DirectoryOf(0));
        var watch = Stopwatch.StartNew();
        List<double>[] latencies =
            await Task.WhenAll(Enumerable.Range(0, Callers).Select(caller => UpdateAsync(api, caller, rate / Callers, duration)));
        int members = server.Addresses.Count;
        var sample = new Sample(watch.Elapsed, [.. latencies.SelectMany(each => each).Order()],
            (server.CpuTime() - cpu) / members, server.SumMiB("RssAnon") / members, Errors: 0);
        double writes = sample.Latencies.Length;
        return
        [
            .. sample.Figures, .. disk.Per(writes * members),
            new("wake-ups/call", (server.WakeUps() - wakeUps) / writes / members),
            new("API server's CPU us/call", (api.CpuTime - apiCpu).TotalMicroseconds / writes),
        ];
    }

    /// <summary>Writes at random times, which are the same in each run. Returns the latencies in milliseconds.</summary>
    private static async Task<List<double>> UpdateAsync(ApiServer api, int caller, double rate, TimeSpan duration)
    {
        var random = new Random(caller);
        var watch = Stopwatch.StartNew();
        List<double> latencies = [];
        for (TimeSpan due = Gap(); due < duration && watch.Elapsed < duration; due += Gap())
        {
            await Task.Delay(TimeSpan.FromTicks(Math.Max((due - watch.Elapsed).Ticks, 0)));
            int number = (caller * ObjectsPerCaller) + (latencies.Count % ObjectsPerCaller);
            TimeSpan sent = watch.Elapsed;
            await api.PatchAsync($"{CollectionOf(number)}/bench-{number}", NewVersionOf(number));
            latencies.Add((watch.Elapsed - sent).TotalMilliseconds);
        }

        return latencies;

        TimeSpan Gap() => TimeSpan.FromSeconds(-Math.Log(1 - random.NextDouble()) / rate);
    }

    private static bool IsLease(int number) => number % 3 > 0;

    private static string CollectionOf(int number) =>
        IsLease(number) ? "/apis/coordination.k8s.io/v1/namespaces/default/leases" : "/api/v1/namespaces/default/configmaps";

    private static string NewVersionOf(int number)
    {
        (string section, string field, int length) = IsLease(number) ? ("spec", "holderIdentity", 16) : ("data", "text", 10_000);
        string text = RandomNumberGenerator.GetHexString(length);
        return $$"""{ "metadata": { "name": "bench-{{number}}" }, "{{section}}": { "{{field}}": "{{text}}" } }""";
    }
}
