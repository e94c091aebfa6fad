using System.Diagnostics;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.EndToEnd.Tests.Secrets;

namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>
/// The event in which short certificates of an external CA are renewed several times under compaction. Go's client, ours, our
/// etcdctl, and Go's client behind our proxy each have an idle watch, hold a lock and wait for another, and make no other calls.
/// It has a cluster of its own, because Go etcd has no external CAs.
/// </summary>
internal sealed class RenewalEvent : IAsyncDisposable
{
    public const string Name = "renewal";

    private const int Lifetimes = 3;
    private const string Proxy = "spiffe://corp/proxy";

    private static readonly TimeSpan s_lifetime = TimeSpan.FromSeconds(25);

    /// <summary>It exceeds the ten seconds by which a resumed watch may go back, but not the life of a connection.</summary>
    private static readonly TimeSpan s_retention = TimeSpan.FromSeconds(15);

    private static readonly string[] s_programs = ["go", "etcdctl", "proxied"];

    private readonly ExternalCaCluster _cluster = new();
    private readonly Dictionary<string, RunningProgram> _running = [];
    private readonly PeriodicTimer _renewalPace = new(TimeSpan.FromSeconds(1));

    private string[] Urls => [.. _cluster.Members.Select(member => member.Host.ClientUrl)];

    public async Task RunAsync()
    {
        await _cluster.StartAsync(third: null, "--bcrypt-cost=4", "--election-timeout=5000", "--auth-token-ttl=3600");
        await Task.WhenAll(s_programs.Append("ours").Select(user => _cluster.AddUserAsync(user, "/", "--new-user-password=a")));
        await using EtcdClient admin = _cluster.ConnectAdmin();
        await using EtcdSession holder = await admin.OpenSessionAsync(TimeSpan.FromMinutes(10));
        EtcdLock[] awaited = await Task.WhenAll(s_programs.Append("ours").Select(name => holder.LockAsync($"/awaited/{name}")));
        ExternalIssuer.Files files = Renew();
        Task renewing = KeepRenewingAsync();

        await StartProgramsAsync();
        await using var ours = new EtcdClient(_cluster.OptionsOf(files, Urls));
        await using EtcdSession session = await ours.OpenSessionAsync(TimeSpan.FromSeconds(20));
        await using EtcdLock held = await session.LockAsync("/held/ours");
        Task<EtcdLock> waiting = session.LockAsync("/awaited/ours");
        Task watching = WatchAsync(ours, await admin.PutAsync("/idle", "first"));
        await Eventually.HoldsAsync(async () => await admin.PutAsync("/idle", "first") > 0
            && s_programs.All(name => _running[$"{name} watch"].Output.Contains("first", StringComparison.Ordinal))
            && await CountAsync("/held/") == awaited.Length && await CountAsync("/awaited/") == 2 * awaited.Length, Describe);

        await CompactAsync(admin, Lifetimes * s_lifetime);

        Assert.True(_running.Values.All(program => !program.HasExited) && !held.IsLost, Describe());
        Assert.Equal((awaited.Length, 2L * awaited.Length), (await CountAsync("/held/"), await CountAsync("/awaited/")));
        await admin.PutAsync("/idle", "last");
        await Task.WhenAll(awaited.Select(each => each.DisposeAsync().AsTask()));
        await Task.WhenAll(watching, waiting).WaitAsync(TimeSpan.FromMinutes(1));
        await Eventually.HoldsAsync(() => s_programs.All(name =>
            _running[$"{name} watch"].Output.Contains("\nlast\n", StringComparison.Ordinal)
            && _running[$"{name} wait"].Output.Contains($"/awaited/{name}/", StringComparison.Ordinal)), Describe);

        _renewalPace.Dispose();
        await renewing;
        await Eventually.HoldsAsync(async () => (await _cluster.Admin.TryAsync("member", "status")).Output
            .Contains("- go at ", StringComparison.Ordinal), () => "status does not name the expired client", seconds: 180);
        await Eventually.HoldsAsync(async () => await CountAsync("/held/") == 0, Describe);

        Task<long> CountAsync(string prefix) => admin.CountAsync(KeyRange.Prefix(prefix));
    }

    public async ValueTask DisposeAsync()
    {
        _renewalPace.Dispose();
        await Task.WhenAll(_running.Values.Select(program => program.DisposeAsync().AsTask()));
        await _cluster.DisposeAsync();
    }

    private static async Task WatchAsync(EtcdClient client, long revision)
    {
        await foreach (WatchBatch batch in client.WatchAsync("/idle", new WatchOptions { StartRevision = revision }))
        {
            if (batch.Events.Any(change => change.Pair.ValueText == "last"))
            {
                return;
            }
        }

        Assert.Fail("the watch of our client has ended");
    }

    private static async Task CompactAsync(EtcdClient admin, TimeSpan duration)
    {
        Queue<(long Revision, long Timestamp)> written = [];
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(300));
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < duration && await pace.WaitForNextTickAsync();)
        {
            written.Enqueue((await admin.PutAsync("/busy", ""), Stopwatch.GetTimestamp()));
            while (Stopwatch.GetElapsedTime(written.Peek().Timestamp) > s_retention)
            {
                await admin.CompactAsync(written.Dequeue().Revision);
            }
        }
    }

    private async Task StartProgramsAsync()
    {
        string listener = $"{Host.Loopback().Address}:2379";
        _running["proxy"] = RunningProgram.Start(Programs.Etcd,
            ["grpc-proxy", "start", $"--listen-addr={listener}", $"--data-dir={_cluster.Folder}/proxy", .. FlagsOf("proxy")]);
        await _running["proxy"].PrintedAsync("successfully notified init daemon");
        foreach (string name in s_programs)
        {
            string program = name == "etcdctl" ? Programs.Etcdctl : GoEtcd.Newest.Etcdctl;
            string[] flags = name == "proxied" ? [$"--endpoints={listener}", $"--user={name}:a"] : FlagsOf(name);
            flags = [.. flags, .. SecretCluster.Timeouts];
            _running[$"{name} watch"] = RunningProgram.Start(program, [.. flags, "watch", "/idle"]);
            _running[$"{name} hold"] = RunningProgram.Start(program, [.. flags, "lock", "--ttl=20", $"/held/{name}"]);
            _running[$"{name} wait"] = RunningProgram.Start(program, [.. flags, "lock", "--ttl=20", $"/awaited/{name}"]);
        }

        string[] FlagsOf(string name) =>
        [
            $"--endpoints={string.Join(',', Urls)}", $"--cacert={_cluster.CaFile}", $"--cert={_cluster.Folder}/{name}.crt",
            $"--key={_cluster.Folder}/{name}.key",
        ];
    }

    /// <summary>Each client has a name of its own, so that none extends another. Returns the files of our client.</summary>
    private ExternalIssuer.Files Renew()
    {
        _cluster.Issuer.Issue("go", "CN=go", s_lifetime);
        _cluster.Issuer.Issue("etcdctl", "CN=etcdctl", s_lifetime);
        _cluster.Issuer.Issue("proxy", Proxy, s_lifetime);
        return _cluster.Issuer.Issue("ours", "CN=ours", s_lifetime);
    }

    private async Task KeepRenewingAsync()
    {
        while (await _renewalPace.WaitForNextTickAsync())
        {
            Renew();
        }
    }

    private string Describe() => string.Concat(_running.Select(each => $"\n--- {each.Key}\n{each.Value.Ending}"));
}
