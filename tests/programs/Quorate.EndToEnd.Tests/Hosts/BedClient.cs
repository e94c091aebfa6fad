using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>
/// An application that writes, watches and holds a lock. Its writer puts new keys below /keys/NAME/ and prints "acknowledged KEY"
/// for each. Its watcher prints the key of each event below /keys/ on a line of its own, from the first revision on.
/// </summary>
/// <param name="IsOurs">Whether the application uses a client of Quorate.</param>
internal sealed record BedClient(string Name, bool IsOurs, RunningProgram? Writer, RunningProgram? Watcher, RunningProgram Holder)
{
    private const string LockSeconds = "20";

    /// <summary>The prefix of the one key that represents the lock.</summary>
    public string LockPrefix { get; init; } = $"/locks/{Name}/";

    /// <summary>What the holder prints if it gives up the lock, even though the key may stay.</summary>
    public string LossMessage { get; init; } = "the lock is lost";

    public string[] Acknowledged => [.. LinesOf(Writer, "acknowledged ").Select(line => line.Split(' ')[1])];

    public string[] Events => [.. LinesOf(Watcher, "/keys/")];

    /// <summary>
    /// Starts each kind of client, mostly one after another to spare a small machine. Together they use each way to reach the
    /// cluster and to authenticate.
    /// </summary>
    public static async Task<BedClient[]> StartAllAsync(BedHost host, BedCluster cluster) =>
    [
        await PatroniAsync(host, cluster),
        Etcd3gw(host, cluster),
        await EtcdctlAsync(host, "go-etcdctl", [.. cluster.Etcdctl(Comparison.GoEtcdctl, BedCluster.User)]),
        await EtcdctlAsync(host, "etcdctl",
            [.. cluster.Etcdctl(Programs.Etcdctl, "anonymous"), $"--user={BedCluster.User}:{BedCluster.Password}"]),
        Library(host, cluster, "library", TestBed.ServiceName),
        Library(host, cluster, "library-through-haproxy", BedCluster.Balancer),
    ];

    public static async Task<BedClient> EtcdctlAsync(BedHost host, string name, string[] etcdctl, string ttl = LockSeconds)
    {
        const string Writes = """for n in $(seq 1000); do "$@" put $0/$n value && echo acknowledged $0/$n; sleep 1; done""";
        RunningProgram holder = host.Start([.. etcdctl, "lock", $"--ttl={ttl}", $"/locks/{name}"]);
        await holder.PrintedAsync($"/locks/{name}/");
        RunningProgram watcher = host.Start([.. etcdctl, "watch", "--prefix", "--rev=1", "/keys/"]);
        RunningProgram writer = host.Start(["sh", "-c", Writes, $"/keys/{name}", .. etcdctl]);
        await watcher.PrintedAsync("/keys/");
        return new(name, IsOurs: etcdctl[0] == Programs.Etcdctl, writer, watcher, holder);
    }

    private static BedClient Library(BedHost host, BedCluster cluster, string name, string server)
    {
        (string ca, string certificate, string key) = cluster.Certificates.FilesOf("anonymous");
        RunningProgram program = host.Start(Programs.Built("tests/programs", "Quorate.Workload"), name, LockSeconds,
            $"https://{server}:2379;user={BedCluster.User};password={BedCluster.Password};"
            + $"authorityFile={ca};certificateFile={certificate};keyFile={key}");
        return new(name, IsOurs: true, program, program, program);
    }

    private static BedClient Etcd3gw(BedHost host, BedCluster cluster)
    {
        (string ca, string certificate, string key) = cluster.Certificates.FilesOf("anonymous");
        RunningProgram program = host.Start("/usr/bin/python3", $"{AppContext.BaseDirectory}/Hosts/etcd3gw_workload.py",
            BedCluster.Balancer, ca, certificate, key, BedCluster.User, BedCluster.Password, LockSeconds);
        return new("etcd3gw", IsOurs: false, program, program, program);
    }

    /// <summary>Patroni's lock is the leader key of its primary.</summary>
    private static async Task<BedClient> PatroniAsync(BedHost host, BedCluster cluster)
    {
        (string ca, string certificate, string key) = cluster.Certificates.FilesOf("anonymous");
        await host.ShellAsync($"chmod o+x ..; chown postgres '{key}'");
        string[] command = await Patroni.ConfigureAsync($"{host.Folder}/patroni", host.IPv4,
            $"hosts: '{BedCluster.Balancer}:2379', use_proxies: true, protocol: https, cacert: {ca}, cert: {certificate}, "
            + $"key: {key}, username: {BedCluster.User}, password: {BedCluster.Password}");
        RunningProgram program = host.Start(command);
        await Eventually.HoldsAsync(
            () => Task.FromResult(program.Output.Contains("the leader with the lock", StringComparison.Ordinal)),
            () => $"no primary: {BedHost.Tail(program)}", seconds: 120);
        return new("patroni", IsOurs: false, null, null, program) { LockPrefix = Patroni.LeaderKey, LossMessage = "Demoting" };
    }

    private static IEnumerable<string> LinesOf(RunningProgram? program, string prefix) =>
        (program?.Output ?? "").Split('\n').Where(line => line.StartsWith(prefix, StringComparison.Ordinal));
}
