using Quorate.EndToEnd.Tests.Hosts;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>The steps of the events. Where Go etcd lacks a command, they use "member add" and "member remove".</summary>
internal sealed class Operator(Site site)
{
    private readonly HashSet<RunningProgram> _spares = [];

    private BedCluster Cluster => site.Cluster;

    private BedHost Vacant => site.Servers.First(host => !Cluster.Members.ContainsKey(host));

    public Task ResizeAsync(int members) => (members - Cluster.Members.Count) switch
    {
        < 0 => RemoveLeaderAsync(),
        > 0 => AddAsync(),
        _ => Task.CompletedTask,
    };

    public async Task DisableAuthAsync()
    {
        await site.StopApplicationsAsync();
        await RunAsync("auth disable");
    }

    public Task EnableAuthAsync() => RunAsync("auth enable");

    public async Task DowngradeAsync()
    {
        await site.StopApplicationsAsync();
        Cluster.Program = site.IsQuorate
            ? $"{Environment.GetEnvironmentVariable("QUORATE_PREVIOUS") ?? Path.GetDirectoryName(site.Etcd)}/etcd"
            : GoEtcd.All.Where(release => release.Minor == GoEtcd.Newest.Minor).MinBy(release => release.Version)!.Etcd;
        await RestartAllAsync();
        Cluster.Program = site.Etcd;
    }

    public async Task RestartAllAsync()
    {
        foreach (BedHost host in Cluster.Members.Keys.Where(host => host != site.Replica).ToArray())
        {
            await site.Store.WriteBusyKeyAsync(1_000_000); // The signal is to find this event half sent.
            await Cluster.Members[host].StopAsync();
            await StartAsync(host);
            await site.CatchUpAsync();
        }
    }

    public async Task MoveLeaderAsync()
    {
        BedHost leader = await LeaderAsync();
        await RunAsync($"move-leader {await IdOfAsync(Cluster.Members.Keys.First(host => host != leader))}");
    }

    public async Task RemoveLeaderAsync() => await RemoveAsync(await LeaderAsync());

    /// <summary>Adds a learner, and makes it a voter once it has the data.</summary>
    public async Task JoinAsync()
    {
        BedHost host = Vacant;
        if (site.IsQuorate)
        {
            Cluster.Launch(host, JoinFlags());
            await Cluster.ServingAsync(host);
            await Cluster.Members[host].PrintedAsync("this member is a voter of its cluster");
            return;
        }

        await RunAsync($"member add {host.Name} --learner --peer-urls={BedCluster.PeerUrl(host)}", doneError: "already exists");
        Task starting = StartAddedAsync(host);
        await Eventually.HoldsAsync(async () => (await site.Store.ReadMembersAsync()).Ids.ContainsKey(host.Name),
            () => $"{host.Name} does not start");
        await RunAsync($"member promote {await IdOfAsync(host)}", doneError: "can only promote a learner member\n");
        await starting;
    }

    /// <summary>Go's learner refuses clients and is no yardstick, so a fourth voter stands in for it.</summary>
    public Task AddReplicaAsync() => site.IsQuorate ? AddOurReplicaAsync() : AddReplicaAsync(_ => AddAsync());

    public Task AddOurReplicaAsync() => AddReplicaAsync(host =>
    {
        Cluster.Program = Programs.Etcd;
        Cluster.Launch(host, [.. JoinFlags(), "--join-as-learner"]);
        Cluster.Program = site.Etcd;
        return Cluster.ServingAsync(host);
    });

    public async Task RemoveReplicaAsync()
    {
        if (site.Replica is { } host)
        {
            await site.StopApplicationsAsync();
            await RemoveAsync(host);
            site.Replica = null;
        }
    }

    public Task WriteLargeValueAsync() => site.Store.WriteBusyKeyAsync(1_000_000);

    /// <summary>Adds a member that votes at once.</summary>
    public async Task AddAsync()
    {
        BedHost host = Vacant;
        await RunAsync($"member add {host.Name} --peer-urls={BedCluster.PeerUrl(host)}", doneError: "already exists");
        await StartAddedAsync(host);
    }

    public Task DrainAsync() => HandOverAsync(async (host, successor) =>
    {
        string[] drain = [.. Cluster.Etcdctl(Programs.Etcdctl), "member", "drain", host.Name];
        Cluster.Launch(successor, [.. JoinFlags(), "--voters=3"]);
        _spares.Add(Cluster.Members[successor]);
        await Cluster.Admin.RetryAsync(drain);
        await Cluster.ServingAsync(successor);
    });

    public Task ReplaceAsync() => HandOverAsync(async (host, successor) =>
    {
        RunningProgram replace = Cluster.Admin.Start([.. Cluster.Etcdctl(Programs.Etcdctl), "member", "replace", host.Name,
            $"--name={successor.Name}", $"--peer-urls={BedCluster.PeerUrl(successor)}"]);
        await replace.PrintedAsync("ETCD_INITIAL_CLUSTER");
        await StartAddedAsync(successor);
        Assert.True(await replace.ExitAsync() == 0, replace.Output);
    });

    public async Task DefragmentAsync()
    {
        (long revision, _) = await site.Store.ReadBusyKeyAsync();
        await site.CatchUpAsync();
        await RunAsync($"compact --physical {revision}", doneError: "has been compacted");
        await RunAsync("defrag");
    }

    public async Task InstallSnapshotAsync()
    {
        BedHost host = await LeaderAsync();
        await Cluster.Members[host].StopAsync();
        await site.Store.WriteUnwatchedKeyAsync(times: 6500); // The log keeps 5000 entries before the latest snapshot.
        await StartAsync(host);
        await Cluster.Members[host].PrintedAsync("applying snapshot");
    }

    public async Task RotateCertificateAsync()
    {
        string renewed = Cluster.Certificates.Rotate().Split("-----")[2];
        foreach (BedHost host in Cluster.Members.Keys)
        {
            string[] handshake = ["openssl", "s_client", $"{host.DnsName}:2379"];
            await Eventually.HoldsAsync(
                async () => (await host.RunAsync(handshake)).Output.Contains(renewed, StringComparison.Ordinal),
                () => $"{host.Name} keeps its old certificate");
        }
    }

    public async Task KillLeaderAsync()
    {
        BedHost leader = await LeaderAsync();
        await Cluster.Members[leader].KillAsync();
        await site.CatchUpAsync();
        await StartAsync(leader);
    }

    /// <summary>
    /// Kills all members, recovers the leader's directory, and adds two empty members. No write is lost, so reads can be judged
    /// as usual, but the revision jumps. Go etcd has no such command, and runs on the result of ours.
    /// </summary>
    public async Task RecoverAsync()
    {
        BedHost survivor = await LeaderAsync();
        await Task.WhenAll(Cluster.Members.Values.Select(member => member.KillAsync()));
        await survivor.ShellAsync($"{Programs.Etcdutl} recover data --apply --data-dir=new; rm -r data; mv new data");
        foreach (BedHost lost in Cluster.Members.Keys.Where(host => host != survivor).ToArray())
        {
            await RetireAsync(lost);
        }

        await StartAsync(survivor);
        await JoinAsync();
        await JoinAsync();
    }

    /// <summary>The applications start anew, so that they connect to the replica at once.</summary>
    private async Task AddReplicaAsync(Func<BedHost, Task> start)
    {
        await site.StopApplicationsAsync();
        site.Replica = Vacant;
        await start(site.Replica);
    }

    /// <summary>Gives the seat of a follower to the vacant host, and then that of the leader.</summary>
    private async Task HandOverAsync(Func<BedHost, BedHost, Task> onQuorate)
    {
        BedHost leader = await LeaderAsync();
        foreach (BedHost host in new[] { Cluster.Members.Keys.First(host => host != leader), leader })
        {
            await (site.IsQuorate ? onQuorate(host, Vacant) : AddAsync());
            await (site.IsQuorate ? RetireAsync(host) : RemoveAsync(host));
        }
    }

    private async Task RemoveAsync(BedHost host)
    {
        await RunAsync($"member remove {await IdOfAsync(host)}", doneError: "not found");
        await RetireAsync(host);
    }

    private string[] JoinFlags()
    {
        (_, string certificate, string key) = Cluster.Certificates.FilesOf("root");
        string urls = string.Join(',', Cluster.Members.Keys.Select(BedCluster.ClientUrl));
        return [$"--join={urls}", $"--join-cert={certificate}", $"--join-key={key}"];
    }

    private async Task StartAddedAsync(BedHost host)
    {
        // The new member compares its flags with the list of any member, so all must have applied the change.
        await Task.WhenAll(Cluster.Members.Keys.Select(member => Cluster.AskAsync(member, "get", "health")));
        await StartAsync(host);
    }

    private Task StartAsync(BedHost host) =>
        Cluster.StartMemberAsync(host, BedCluster.InitialCluster(Cluster.Members.Keys.Union([host])), "existing");

    private async Task RetireAsync(BedHost host)
    {
        // A former spare does not exit.
        RunningProgram member = Cluster.Members[host];
        await Eventually.HoldsAsync(
            async () => member.HasExited || (_spares.Contains(member) && await host.ShellAsync("ss -Htn sport 2379") == ""),
            () => $"{host.Name} still serves");
        await member.KillAsync();
        Cluster.Members.Remove(host);
        await host.ShellAsync("rm -rf data");
    }

    private async Task<BedHost> LeaderAsync()
    {
        string leader = (await site.Store.ReadMembersAsync()).Leader;
        return site.Servers.Single(host => host.Name == leader);
    }

    private async Task<string> IdOfAsync(BedHost host) => (await site.Store.ReadMembersAsync()).Ids[host.Name];

    private Task<string> RunAsync(string command, string? doneError = null) => Cluster.Admin.RetryAsync(
        [.. Cluster.Etcdctl(site.IsQuorate ? Programs.Etcdctl : Comparison.GoEtcdctl), .. command.Split(' ')], doneError);
}
