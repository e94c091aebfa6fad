using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>An autoscaling group in three zones, 30 ms apart.</summary>
[Interop]
public sealed class SpareHostsTests
{
    private const string Endpoint = $"https://{TestBed.ServiceName}:2379";
    private const string Metrics = "http://127.0.0.1:2381";

    private static readonly string[] s_timeouts = ["--dial-timeout=20s", "--command-timeout=20s"];
    private static readonly string[] s_etcdctl =
        [Programs.Etcdctl, $"--endpoints={Endpoint}", "--cluster-secret=cluster.secret", .. s_timeouts];

    private readonly List<BedHost> _hosts = [];
    private BedHost _admin = null!;
    private int _created;

    /// <summary>At full size, each of the first hosts is replaced, and so is each of their successors.</summary>
    [Fact]
    public async Task Spares_replace_destroyed_hosts_while_clients_that_know_only_the_DNS_name_lose_nothing()
    {
        await using TestBed bed = await TestBed.CreateAsync();
        try
        {
            await FoundAsync(bed);
            BedClient[] clients = await StartClientsAsync();
            string locks = await ReadLocksAsync(clients);
            for (int round = 0; round < TestSize.Of(2, 6); round++)
            {
                await ReplaceOldestAsync(bed, hasSpare: round % 2 == 0);
            }

            await CheckClientsAsync(clients, locks);
        }
        finally
        {
            TestContext.Current.TestOutputHelper?.WriteLine(bed.Logs);
        }
    }

    /// <summary>At full size, the group is refreshed twice over.</summary>
    [Fact]
    public async Task A_refresh_that_destroys_each_host_right_after_its_drain_costs_neither_writes_nor_tolerance()
    {
        await using TestBed bed = await TestBed.CreateAsync();
        try
        {
            await FoundAsync(bed);
            BedClient[] clients = await StartClientsAsync();
            string locks = await ReadLocksAsync(clients);
            for (int round = 0; round < TestSize.Of(2, 6); round++)
            {
                await RefreshOldestAsync(bed, drainsItself: round % 2 == 0);
            }

            await CheckClientsAsync(clients, locks);

            // A time depends on the machine, so it is only reported.
            TestContext.Current.TestOutputHelper?.WriteLine(clients[0].Writer!.Output.Split('\n')
                .Last(line => line.StartsWith("longest pause", StringComparison.Ordinal)));
        }
        finally
        {
            TestContext.Current.TestOutputHelper?.WriteLine(bed.Logs);
        }
    }

    /// <summary>Go's client stays with the first address that accepts a connection, as a plain gateway would.</summary>
    [Fact]
    public async Task A_Go_client_reaches_the_voters_through_a_gateway_whose_DNS_name_leads_to_a_spare_first()
    {
        await using TestBed bed = await TestBed.CreateAsync();
        await FoundAsync(bed);
        await CreateAsync(bed, "--listen-client-urls=https://0.0.0.0:2379");
        await AwaitStatusAsync($"Spares: {_hosts[^1].Name} (");
        await AdminAsync("cluster issue root --pem");
        await File.AppendAllLinesAsync(_admin.HostsFile, Enumerable.Reverse(_hosts).Select(host => $"{host.IPv4} all.bed.test"));
        _admin.Start(Programs.Etcd, "gateway", "start", "--endpoints=all.bed.test:2379", "--profile=admin.profile");
        string[] go =
        [
            Comparison.GoEtcdctl, "--endpoints=https://localhost:23790", .. s_timeouts,
            "--cacert=root/ca.crt", "--cert=root/client.crt", "--key=root/client.key",
        ];
        for (int connection = 0; connection < _hosts.Count; connection++)
        {
            Command put = await _admin.RunAsync([.. go, "put", "key", "value"]);
            Assert.True(put.ExitCode == 0, $"{put}{bed.Logs}");
        }
    }

    private async Task RefreshOldestAsync(TestBed bed, bool drainsItself)
    {
        BedHost oldest = _hosts[0], witness = _hosts[1];
        await CreateAsync(bed, "--listen-client-urls=https://0.0.0.0:2379");
        await AwaitStatusAsync($"Spares: {_hosts[^1].Name} (", "can lose 1 more member");
        Assert.Contains("\nquorate_spare 1", await ScrapeAsync(_hosts[^1]));
        await _hosts[^1].RetryAsync(["bash", "-c", ": < /dev/tcp/127.0.0.1/2379"]);

        Task<Command> drain = (drainsItself ? oldest : _admin).RunAsync([.. s_etcdctl, "member", "drain", oldest.Name]);
        await Eventually.HoldsAsync(async () =>
        {
            // It is -1 for a moment while the leadership moves.
            Assert.DoesNotContain("\nquorate_cluster_failure_tolerance 0", await ScrapeAsync(witness));
            return drain.IsCompleted;
        }, () => "the drain does not end", seconds: 180);
        Command drained = await drain;
        Assert.True(drained.ExitCode == 0, $"{drained}");
        await bed.DestroyAsync(oldest);
        _hosts.Remove(oldest);
        Assert.Contains("\nquorate_cluster_failure_tolerance 1", await ScrapeAsync(witness));
        await AwaitStatusAsync("survives the loss of any one zone");
    }

    private static Task<string> ScrapeAsync(BedHost host) =>
        host.RetryAsync(["curl", "-sf", "--noproxy", "*", Metrics + "/metrics"]);

    private async Task CheckClientsAsync(BedClient[] clients, string locks)
    {
        int[] before = [.. clients.Select(client => client.Acknowledged.Length)];
        await Eventually.HoldsAsync(() => clients.Zip(before).All(each => each.First.Acknowledged.Length > each.Second));
        string[] acknowledged = [.. clients.SelectMany(client => client.Acknowledged)];
        Assert.Empty(acknowledged.Except((await AdminAsync("get /keys/ --prefix --keys-only")).Split('\n')));
        await Eventually.HoldsAsync(() => clients.All(client => !acknowledged.Except(client.Events).Any()));
        Assert.All(clients, client => Assert.Distinct(client.Events));
        Assert.All(clients, client => Assert.DoesNotContain(client.LossMessage, client.Holder.Output));
        Assert.Equal(locks, await ReadLocksAsync(clients));
    }

    private async Task FoundAsync(TestBed bed)
    {
        _admin = await bed.AddHostAsync("admin", 2);
        await _admin.RetryAsync([Programs.Etcdctl, "cluster", "secret", "new", "cluster.secret"]);
        while (_hosts.Count < 3)
        {
            await CreateAsync(bed);
        }

        await AdminAsync("cluster init --size=3");
    }

    /// <param name="hasSpare">Whether the successor waits before the death, or starts only after it.</param>
    private async Task ReplaceOldestAsync(TestBed bed, bool hasSpare)
    {
        BedHost oldest = _hosts[0];
        if (hasSpare)
        {
            await CreateAsync(bed);
            await AwaitStatusAsync($"Spares: {_hosts[^1].Name} (");
        }

        await bed.DestroyAsync(oldest);
        _hosts.Remove(oldest);
        await (hasSpare ? Task.CompletedTask : CreateAsync(bed));
        await AwaitStatusAsync($"promoted {_hosts[^1].Name}, because", "survives the loss of any one zone");
        Assert.Equal(_hosts.Select(host => host.Name),
            (await AdminAsync("member list")).TrimEnd().Split('\n').Select(line => line.Split(", ")[2]).Order());
        await Eventually.HoldsAsync(() => _hosts.SelectMany(host => File.ReadLines($"{host.Folder}/audit.log"))
            .Any(line => line.Contains($"promoted {_hosts[^1].Name}, because", StringComparison.Ordinal)));
    }

    private async Task CreateAsync(TestBed bed, params string[] flags)
    {
        BedHost host = await bed.AddHostAsync($"h{++_created}", 10 + _created, isServer: true, TimeSpan.FromMilliseconds(7.5));
        await _admin.ShellAsync($"cp cluster.secret '{host.Folder}'");
        _hosts.Add(host);
        host.Start([Programs.Etcd, $"--name={host.Name}", $"--join={TestBed.ServiceName}", "--cluster-secret=cluster.secret",
            "--voters=3", "--replace-dead-after=10s", $"--zone=zone{_created % 3}", "--audit-log=audit.log",
            $"--listen-metrics-urls={Metrics}", .. flags]);
    }

    private async Task<BedClient[]> StartClientsAsync()
    {
        const string Ttl = "60";
        await AdminAsync("cluster issue root --pem");
        RunningProgram library = _admin.Start(Programs.Built("tests/programs", "Quorate.Workload"), "library", Ttl,
            $"{Endpoint};authorityFile=root/ca.crt;certificateFile=root/client.crt;keyFile=root/client.key");
        string[] go =
        [
            Comparison.GoEtcdctl, $"--endpoints={Endpoint}", .. s_timeouts,
            "--cacert=root/ca.crt", "--cert=root/client.crt", "--key=root/client.key",
        ];
        return [new("library", IsOurs: true, library, library, library), await BedClient.EtcdctlAsync(_admin, "go", go, Ttl)];
    }

    private async Task<string> ReadLocksAsync(BedClient[] clients)
    {
        string keys = "";
        await Eventually.HoldsAsync(async () => (keys = await AdminAsync("get /locks/ --prefix --keys-only"))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries).Length == clients.Length, () => keys);
        return keys;
    }

    private Task AwaitStatusAsync(params string[] texts)
    {
        string status = "";
        return Eventually.HoldsAsync(async () =>
        {
            status = (await _admin.RunAsync([.. s_etcdctl.Except(s_timeouts), "member", "status"])).Output;
            return texts.All(status.Contains);
        }, () => status, seconds: 180);
    }

    private Task<string> AdminAsync(string command) => _admin.RetryAsync([.. s_etcdctl, .. command.Split(' ')]);
}
