using System.Globalization;
using Quorate.EndToEnd.Tests.Processes;
using Form = Quorate.EndToEnd.Tests.Clients.UnreadCalls.Form;

namespace Quorate.EndToEnd.Tests.Pressure;

/// <summary>
/// What Go etcd serves within some memory, Quorate serves there without an error. QUORATE_FIRST_SEED sets the first seed, and
/// QUORATE_SEEDS the number of seeds.
/// </summary>
[Interop]
[Collection(typeof(RunsAlone))]
public sealed class PressureTests
{
    private const long LeastMemory = 256 << 20;

    [Fact]
    public async Task A_mixed_load_succeeds_within_the_memory_that_Go_etcd_needs_for_it()
    {
        foreach (int seed in Enumerable.Range(Number("QUORATE_FIRST_SEED"), Number("QUORATE_SEEDS")))
        {
            long go = await RunAsync(GoEtcd.Newest.Etcd, seed, memory: null);
            long memory = Math.Max(go, LeastMemory);
            long ours = await RunAsync(Programs.Etcd, seed, memory);
            TestContext.Current.TestOutputHelper?.WriteLine($"seed {seed}: Go etcd {go >> 20} MiB, Quorate {ours >> 20} MiB");
            Assert.InRange(ours, 1, memory);
        }
    }

    [Fact]
    public Task A_mixed_load_succeeds_within_256_MiB() => RunAsync(Programs.Etcd, Number("QUORATE_FIRST_SEED"), LeastMemory);

    private static int Number(string name) => int.TryParse(Environment.GetEnvironmentVariable(name), out int value) ? value : 1;

    /// <summary>Limits the heap as the garbage collector does in a container of this size.</summary>
    private static string HeapLimit(long? memory) => $"{(memory ?? 0) / 4 * 3:x}";

    /// <summary>Returns the member's peak memory in bytes, without mapped files. The proxy is always Quorate's.</summary>
    private static async Task<long> RunAsync(string program, int seed, long? memory)
    {
        Host secure = Host.Loopback() with { Scheme = "https" }, front = Host.Loopback();
        await using var member = new ClusterMember("m1", Host.Loopback(), program);
        string url = member.Host.ClientUrl;
        member.Variables["DOTNET_GCHeapHardLimit"] = HeapLimit(memory);
        member.ExtraArguments.AddRange([$"--listen-client-urls={url},{secure.ClientUrl}", "--auto-tls", "--log-level=error"]);
        member.Start(member.PeerEntry);
        await using var proxy = RunningProgram.Start(Programs.Etcd,
            ["grpc-proxy", "start", $"--endpoints={url}", $"--listen-addr={front.Address}:2379"],
            environment: new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = HeapLimit(LeastMemory) });
        await new Ctl(Programs.Etcdctl, front.ClientUrl).UntilAsync(_ => true, "get", "ready");
        Route[] routes =
        [
            new(url, Form.Grpc), new(url, Form.Gzip), new(secure.ClientUrl, Form.Grpc), new(front.ClientUrl, Form.Grpc),
            new(url, Form.JsonOnHttp1), new(secure.ClientUrl, Form.JsonOnHttp2), new(url, Form.WebSocket),
        ];
        using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        Task load = Task.Run(new MixedLoad(routes, seed, timeout.Token).RunAsync);
        long peak = 0;
        while (await Task.WhenAny(load, Task.Delay(20)) != load && !member.Program!.HasExited)
        {
            peak = Math.Max(peak, OwnMemoryOf(member.Program.Id));
        }

        Exception? error = await Record.ExceptionAsync(() => load);
        Array.ForEach(routes, route => route.Dispose());
        Assert.True(error is null, $"{program}, seed {seed}: {error}\n{member.Program!.Ending}\n{proxy.Ending}");
        return peak;
    }

    private static long OwnMemoryOf(int process) => File.ReadLines($"/proc/{process}/status")
        .Where(line => line.StartsWith("RssAnon:", StringComparison.Ordinal))
        .Sum(line => long.Parse(line["RssAnon:".Length..^"kB".Length], CultureInfo.InvariantCulture) << 10);
}
