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
    private readonly ConcurrentDictionary<(string Client, string Route), ClusterUser> _applications = [];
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

        // With the default timeout, a busy machine would add elections to the planned events.
        Cluster = await BedCluster.StartAsync(bed, etcd, "--election-timeout=3000", "--snapshot-count=1000");
        Store = new Store(Servers, Cluster.Certificates,
            () => _applications.Values.Select(each => each.Watched).Append(long.MaxValue).Min());
        await Store.WriteBusyKeyAsync(1);
        await Store.WriteListedKeysAsync();
        foreach ((string user, string file) in ((string, string)[])[("anonymous", "client"), (BedCluster.User, "app")])
        {
            (string ca, string certificate, string key) = Cluster.Certificates.FilesOf(user);
            await ApplicationHost.ShellAsync(
                $"cp {ca} ca.pem; cp {certificate} {file}.crt; openssl pkey -in {key} -out {file}.key");
        }

        // Traefik's keys cannot begin with a slash.
        await Cluster.AskAsync(Servers.First(), "role", "grant-permission", BedCluster.User, "read", "traefik-", "--prefix");

        // With authentication, the proxy of Go etcd 3.5 loses leases even without an event, so it is no yardstick.
        Cluster.Admin.Start(
        [
            Programs.Etcd, "grpc-proxy", "start", "--listen-addr=0.0.0.0:2379",
            $"--endpoints={string.Join(',', Servers.Select(BedCluster.ClientUrl))}",
            .. Cluster.Certificates.EtcdctlFlags("anonymous"), .. Cluster.Certificates.ServerFlags[..3],
        ]);
        await Cluster.AskAsync(Cluster.Admin, $"--user={BedCluster.User}:{BedCluster.Password}", "get", "/busy");
    }

    /// <param name="isOneName">Whether the client takes no list of members.</param>
    public string UrlsOf(string route, bool isOneName) => route switch
    {
        "proxy" => BedCluster.ClientUrl(Cluster.Admin),
        "haproxy" => $"https://{BedCluster.Balancer}:2379",
        _ when isOneName => $"https://{Replica?.DnsName ?? TestBed.ServiceName}:2379",
        _ => string.Join(',', Servers.Select(BedCluster.ClientUrl)),
    };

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
        await Store.AwaitCompactionAsync();
        await @event.Run(steps);
        await Task.WhenAll(cells.Select(async cell =>
        {
            Harm harm = await _applications[(cell.Client, cell.Route)].JudgeAsync();
            await (harm.BreaksApplication ? StopAsync((cell.Client, cell.Route)) : Task.CompletedTask);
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
            ClusterUser application = _applications[cell] = _applications.GetValueOrDefault(cell) ?? await StartAsync(cell);
            if (await application.TryPrepareAsync())
            {
                return;
            }

            Assert.True(starts < maxStarts, $"{cell} does not work on {etcd}:\n{BedHost.Tail(application.Program)}");
            await StopAsync(cell);
        }
    }

    private async Task<ClusterUser> StartAsync((string Client, string Route) cell) => RealProgram.Names.Contains(cell.Client)
        ? RealProgram.Start(this, cell.Client, cell.Route)
        : await Application.StartAsync(this, cell.Client, cell.Route);

    private Task StopAsync((string Client, string Route) cell) =>
        _applications.TryRemove(cell, out ClusterUser? application) ? application.Program.KillAsync() : Task.CompletedTask;
}
