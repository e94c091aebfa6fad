using System.Collections.Concurrent;
using Quorate.EndToEnd.Tests.Hosts;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>
/// One kind of server on a bed of its own: four hosts for up to four members, our gRPC proxy, HAProxy, and applications. An
/// application lives through one event after another, until it breaks.
/// </summary>
internal sealed class Site(TestBed bed, string etcd) : IAsyncDisposable
{
    private readonly ConcurrentDictionary<(string Client, string Route), Application> _applications = [];
    private Operator? _operator;

    public string Etcd => etcd;

    public bool IsQuorate => etcd == Programs.Etcd;

    public IEnumerable<BedHost> Servers => bed.Servers.OrderBy(host => host.Name);

    public BedCluster Cluster { get; private set; } = null!;

    public BedHost ApplicationHost { get; private set; } = null!;

    /// <summary>The member that nobody promotes, during the events that have one.</summary>
    public BedHost? Replica { get; set; }

    public Store Store { get; private set; } = null!;

    public async Task StartAsync()
    {
        await bed.AddHostAsync("etcd04", 117, isServer: true);
        ApplicationHost = await bed.AddHostAsync("app", 4);

        // With the default timeout, a busy machine would add elections to the planned events. Without compaction, the busy key
        // would make each join slower than the last.
        Cluster = await BedCluster.StartAsync(bed, etcd, "--election-timeout=3000", "--snapshot-count=1000",
            "--auto-compaction-retention=2m");
        Store = new Store(Servers, Cluster.Certificates);
        await Store.WriteBusyKeyAsync(1);
        await Store.WriteListedKeysAsync();
        (string ca, string certificate, string key) = Cluster.Certificates.FilesOf("anonymous");
        await ApplicationHost.ShellAsync($"cp {ca} ca.pem; cp {certificate} client.crt; openssl pkey -in {key} -out client.key");

        // With authentication, the proxy of Go etcd 3.5 loses leases even without an event, so it is no yardstick.
        Cluster.Admin.Start(
        [
            Programs.Etcd, "grpc-proxy", "start", "--listen-addr=0.0.0.0:2379",
            $"--endpoints={string.Join(',', Servers.Select(BedCluster.ClientUrl))}",
            .. Cluster.Certificates.EtcdctlFlags("anonymous"), .. Cluster.Certificates.ServerFlags[..3],
        ]);
        await Cluster.AskAsync(Cluster.Admin, $"--user={BedCluster.User}:{BedCluster.Password}", "get", "/busy");
    }

    /// <summary>Runs an event once, and adds its harm to the cells.</summary>
    public async Task RunAsync(ClusterEvent @event, Cell[] cells)
    {
        (string, string)[] wanted = [.. cells.Select(cell => (cell.Client, cell.Route))];
        await Task.WhenAll(_applications.Keys.Except(wanted).Select(StopAsync));
        Operator steps = _operator ??= new Operator(this);
        await steps.RemoveReplicaAsync();
        await steps.ResizeAsync(@event.Members);
        await @event.Prepare(steps);
        await Task.WhenAll(wanted.Select(PrepareAsync));
        await @event.Run(steps);
        await Task.WhenAll(cells.Select(async cell =>
        {
            Harm harm = await _applications[(cell.Client, cell.Route)].JudgeAsync();
            await (harm is { EndedWatches: 0, LostLeases: 0 } ? Task.CompletedTask : StopAsync((cell.Client, cell.Route)));
            (IsQuorate || @event.HasGoVoters ? cell.OnQuorate : cell.OnGo).Add(harm);
        }));
    }

    public Task CatchUpAsync() => Task.WhenAll(_applications.Values.Select(application => application.CatchUpAsync()));

    public Task StopApplicationsAsync() => Task.WhenAll(_applications.Keys.Select(StopAsync));

    public async ValueTask DisposeAsync()
    {
        await using (bed)
        await using (Store)
        {
            bed.SaveLogs($"{Results.Folder}/{(IsQuorate ? "quorate" : "go-etcd")}");
        }
    }

    /// <summary>
    /// Replaces an application that the preparation of the cluster has broken. On Quorate, a new one must work at once. A
    /// follower of Go etcd refuses a new token until it has applied the login (spec 03 §6.4), which ends dotnet-etcd's start.
    /// </summary>
    private async Task PrepareAsync((string Client, string Route) cell)
    {
        int maxStarts = IsQuorate ? 1 : 4;
        for (int starts = _applications.ContainsKey(cell) ? 0 : 1; ; starts++)
        {
            Application application = _applications.GetOrAdd(cell, _ => new Application(this, cell.Client, cell.Route));
            if (await application.TryPrepareAsync())
            {
                return;
            }

            Assert.True(starts < maxStarts, $"{cell} does not work on {etcd}:\n{BedHost.Tail(application.Program)}");
            await StopAsync(cell);
        }
    }

    private Task StopAsync((string Client, string Route) cell) =>
        _applications.TryRemove(cell, out Application? application) ? application.Program.KillAsync() : Task.CompletedTask;
}
