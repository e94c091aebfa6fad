using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>Two nodes of Patroni 4 that have certificates, and no password.</summary>
[Interop]
public sealed class PatroniCertificateTests : IAsyncDisposable
{
    private readonly ExternalCaCluster _cluster = new();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task The_primary_stays_when_a_member_is_killed_and_is_replaced_when_it_is_killed_itself()
    {
        await _cluster.StartAsync(third: null);
        await _cluster.AddUserAsync("patroni", "/service/");
        await Command.OutputAsync("chmod", ["a+x", _cluster.Folder]);
        await using EtcdClient admin = _cluster.ConnectAdmin();
        string first = _cluster.Members[0].Host.Address, second = _cluster.Members[1].Host.Address;

        await using RunningProgram one = await StartAsync("one", first);
        await QueryAsync(one, first, "create table if not exists t (n int); select 1", "1");
        await using RunningProgram two = await StartAsync("two", second);
        await QueryAsync(two, second, "select count(*) from t", "0");
        EtcdPair leader = (await admin.GetAsync(Patroni.LeaderKey))!;

        // Patroni picks its member at random, so each is killed in turn.
        foreach (ClusterMember member in _cluster.Members)
        {
            await member.KillAsync();
            int rounds = Rounds();
            await Eventually.HoldsAsync(() => Rounds() >= rounds + 2, () => one.Output);
            member.Restart();
            await (_cluster.Admin with { Endpoints = member.Host.ClientUrl }).UntilAsync(_ => true, "get", "a");
        }

        Assert.Equal(leader.CreateRevision, (await admin.GetAsync(Patroni.LeaderKey))!.CreateRevision);
        Assert.DoesNotContain("demot", one.Output, StringComparison.OrdinalIgnoreCase);

        await one.KillAsync();
        await QueryAsync(two, second, "insert into t values (1) returning n", "1");
        Assert.Equal("two", (await admin.GetAsync(Patroni.LeaderKey))!.ValueText);

        int Rounds() => one.Output.Split("the leader with the lock").Length;
    }

    private static Task QueryAsync(RunningProgram patroni, string address, string query, string result) => Eventually.HoldsAsync(
        async () => (await Command.RunAsync("psql", ["-h", address, "-U", "postgres", "-qtAc", query])).Output == $"{result}\n",
        () => patroni.Output, seconds: 180);

    private async Task<RunningProgram> StartAsync(string name, string address)
    {
        ExternalIssuer.Files files = _cluster.Issuer.Issue(name, "CN=patroni");
        string hosts = string.Join(',', _cluster.Members.Select(member => $"{member.Host.Address}:2379"));
        string[] command = await Patroni.ConfigureAsync($"{_cluster.Folder}/{name}", address,
            $"hosts: '{hosts}', protocol: https, cacert: {_cluster.CaFile}, cert: {files.Cert}, key: {files.Key}", name,
            isVersion4: true);

        // In namespaces of its own, Patroni takes PostgreSQL with it when it is killed, like a host that fails.
        return RunningProgram.Start("unshare",
            ["--pid", "--ipc", "--mount-proc", "--kill-child", command[0], "--pdeathsig=keep", .. command[1..]]);
    }
}
