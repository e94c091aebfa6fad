using System.Collections.Concurrent;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Clients.Kubernetes;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.EndToEnd.Tests.Secrets;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>
/// Replaces all three members of a secure cluster by others at new addresses. Everything that uses the cluster keeps the files
/// and flags that it had at the start, must lose nothing meanwhile, and must still work after a restart.
/// </summary>
[Interop]
public sealed class EveryHostReplacedTests : IAsyncDisposable
{
    private readonly SecretCluster _cluster = new("https");
    private readonly string _gateway = $"{Host.Loopback().Address}:23790";
    private readonly string _proxy = $"{Host.Loopback().Address}:23790";
    private readonly Dictionary<string, RunningProgram> _programs = [];
    private readonly ConcurrentDictionary<string, long> _watched = [];
    private readonly Dictionary<string, long> _acknowledged = [];
    private int _writes;

    private string Folder => _cluster.Folder;

    private string Profile => $"--profile={_cluster.AdminProfile}";

    private EtcdClientOptions Service => new()
    {
        Profile = _cluster.AdminProfile,
        MemberCacheFile = $"{Folder}/service-members.json",
        CallTimeout = TimeSpan.FromMinutes(1),
        WaitsForMember = true,
    };

    private EtcdClientOptions BehindProxy =>
        Service with { Endpoints = [$"https://{_proxy}"], MemberCacheFile = null, User = "app", Password = "secret" };

    public async ValueTask DisposeAsync()
    {
        foreach ((string name, RunningProgram program) in _programs)
        {
            TestContext.Current.TestOutputHelper?.WriteLine($"--- {name}\n{program.Ending}");
            await program.DisposeAsync();
        }

        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task Kubernetes_a_backup_a_lock_the_proxy_and_a_service_follow_the_members_without_an_edit()
    {
        await FoundAsync();
        string profile = await File.ReadAllTextAsync(_cluster.AdminProfile);
        await StartProgramsAsync();
        await using ControlPlane plane = await ControlPlane.StartApiServerAsync(Folder, $"--etcd-servers=https://{_gateway}",
            $"--etcd-cafile={Folder}/pem/ca.crt", $"--etcd-certfile={Folder}/pem/client.crt",
            $"--etcd-keyfile={Folder}/pem/client.key");
        await using (EtcdClient service = new(Service), behindProxy = new(BehindProxy))
        {
            using var ending = new CancellationTokenSource();
            await using EtcdLock held = await service.LockAsync("service", TimeSpan.FromSeconds(60));
            Task watching = WatchAsync(behindProxy, ending.Token);
            foreach (ClusterMember old in _cluster.Members.ToArray())
            {
                using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
                Task replacing = ReplaceAsync(old);
                while (!replacing.IsCompleted && await pace.WaitForNextTickAsync())
                {
                    await WriteAsync(service);
                }

                await replacing;
                await UseAsync(plane, service, behindProxy);
            }

            await Eventually.HoldsAsync(() => watching.IsFaulted || _acknowledged.All(_watched.Contains));
            await ending.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching);
            Assert.False(held.Lost.IsCancellationRequested);
            Assert.All(_programs, program => Assert.False(program.Value.HasExited, program.Key));
        }

        await Task.WhenAll(_programs.Values.Select(program => program.StopAsync()));
        await StartProgramsAsync();
        await plane.MoveToAsync($"https://{_gateway}");
        await using EtcdClient restarted = new(Service), alsoRestarted = new(BehindProxy);
        await UseAsync(plane, restarted, alsoRestarted);
        Assert.Equal(4, (await plane.KubectlAsync("get namespaces -l test -o name")).Trim().Split('\n').Length);
        await AdminAsync("snapshot", "save", $"{Folder}/snapshot.db");
        await Eventually.HoldsAsync(async () =>
            await Command.OutputAsync(Programs.Etcdutl, ["changes", $"--from={Folder}/backup", "app/"]) is var saved
            && _acknowledged.Keys.All(key => saved.Contains($"\"{key}\"", StringComparison.Ordinal)));
        Assert.Single(Directory.GetDirectories($"{Folder}/backup", "history-*"));
        Assert.Equal(profile, await File.ReadAllTextAsync(_cluster.AdminProfile));
    }

    private async Task FoundAsync()
    {
        await _cluster.CreateSecretAsync();
        await _cluster.InitAsync(HostsFlag);
        await _cluster.ChangeAsync("user add kubernetes --no-password");
        await _cluster.ChangeAsync("user grant-role kubernetes root");
        await _cluster.ChangeAsync("user add app:secret");
        await _cluster.ChangeAsync("user grant-role app root");
        Ctl issuer = _cluster.With($"--cluster-secret={_cluster.Secret}");
        await issuer.RunAsync("cluster", "issue", "kubernetes", "--pem", $"--out={Folder}/pem");
        await issuer.RunAsync("cluster", "issue", "gateway", $"--out={Folder}/gateway.profile");
        await issuer.RunAsync("cluster", "issue", "proxy", "--for=proxy", $"--hosts={_proxy.Split(':')[0]}",
            $"--out={Folder}/proxy");
        await _cluster.ChangeAsync("user add gateway --no-password");
        await ControlPlane.WriteServiceAccountKeysAsync(Folder);
    }

    /// <summary>kube-apiserver checks the members' certificates for the address of the gateway.</summary>
    private string HostsFlag => $"--cluster-secret-hosts={_gateway.Split(':')[0]}";

    private async Task StartProgramsAsync()
    {
        string files = $"{Folder}/proxy", listing = $"--profile={Folder}/gateway.profile";
        await StartAsync("gateway", "ready to proxy", Programs.Etcd, ["gateway", "start", $"--listen-addr={_gateway}", listing]);
        await StartAsync("proxy", "started gRPC proxy", Programs.Etcd,
        [
            "grpc-proxy", "start", $"--listen-addr={_proxy}", listing, $"--cacert={files}/ca.crt", $"--cert={files}/proxy.crt",
            $"--key={files}/proxy.key", $"--cert-file={files}/proxy.crt", $"--key-file={files}/proxy.key",
        ]);
        await StartAsync("backup", "following the cluster", Programs.Etcdutl,
            ["backup", "run", Profile, $"--to={Folder}/backup", "--save-interval=1s"]);
        await StartAsync("lock", "holding", Programs.Etcdctl,
            [Profile, .. SecretCluster.Timeouts, "lock", "job", "--ttl=60", "--", "sh", "-c", "echo holding; exec sleep 3000"]);
    }

    private async Task StartAsync(string name, string ready, string program, string[] arguments)
    {
        await (_programs.GetValueOrDefault(name)?.DisposeAsync() ?? default);
        await (_programs[name] = RunningProgram.Start(program, arguments)).PrintedAsync(ready);
    }

    private async Task ReplaceAsync(ClusterMember old)
    {
        var successor = new ClusterMember($"{old.Name}b", Host.Loopback() with { Scheme = "https" }, Programs.Etcd);
        _cluster.CopySecretTo(successor);
        successor.ExtraArguments.AddRange([_cluster.SecretFlag(successor), "--election-timeout=10000", HostsFlag]);
        successor.Join(_cluster.Members);
        _cluster.Members.Add(successor);
        await successor.Program!.PrintedAsync("this member is a voter of its cluster");
        await AdminAsync("member", "remove", old.Name, "--wait=50s");
        await old.Program!.ExitAsync();
        _cluster.Members.Remove(old);
        await old.DisposeAsync();
    }

    /// <summary>Runs a command with the administrator's profile, and so with the endpoints of the first members.</summary>
    private Task<string> AdminAsync(params string[] words) =>
        Command.OutputAsync(Programs.Etcdctl, [Profile, .. SecretCluster.Timeouts, .. words]);

    private async Task UseAsync(ControlPlane plane, params EtcdClient[] clients)
    {
        await plane.SendAsync(HttpMethod.Post, "/api/v1/namespaces",
            $$"""{ "metadata": { "name": "after-{{_writes}}", "labels": { "test": "yes" } } }""");
        foreach (EtcdClient client in clients)
        {
            await Eventually.HoldsAsync(() => WriteAsync(client));
            Assert.Subset((await client.RangeAsync(KeyRange.Prefix("app/"))).Pairs.Select(pair => pair.KeyText).ToHashSet(),
                _acknowledged.Keys.ToHashSet());
        }
    }

    /// <summary>Writes a new key. A write that is in flight when a leader leaves may fail, as on any cluster.</summary>
    private async Task<bool> WriteAsync(EtcdClient client)
    {
        string key = $"app/{_writes++}";
        try
        {
            _acknowledged[key] = await client.PutAsync(key, "value");
            return true;
        }
        catch (EtcdException error) when (error.IsTransient)
        {
            return false;
        }
    }

    private async Task WatchAsync(EtcdClient client, CancellationToken ending)
    {
        await foreach (WatchBatch batch in client.WatchAsync(KeyRange.Prefix("app/"), new() { StartRevision = 1 }, ending))
        {
            Assert.All(batch.Events, change => Assert.True(_watched.TryAdd(change.Pair.KeyText, change.Pair.ModRevision)));
        }
    }
}
