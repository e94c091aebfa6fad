using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>A cluster as in production: host names in all URLs, mutual TLS, authentication, and HAProxy in front.</summary>
/// <param name="etcd">The server program, and flags for all members.</param>
internal sealed class BedCluster(string[] etcd, BedCertificates certificates, BedHost admin)
{
    /// <summary>The user of applications, who may read and write the keys that begin with a slash.</summary>
    public const string User = "app";
    public const string Password = "secret";
    public const string Balancer = $"balancer.{TestBed.Domain}";

    /// <summary>The hosts of the current members, and their latest processes.</summary>
    public Dictionary<BedHost, RunningProgram> Members { get; } = [];

    /// <summary>The server program for the members that start from now on.</summary>
    public string Program { get; set; } = etcd[0];

    public BedCertificates Certificates => certificates;

    /// <summary>The operator's host.</summary>
    public BedHost Admin => admin;

    public static string PeerUrl(BedHost host) => $"https://{host.DnsName}:2380";

    public static string ClientUrl(BedHost host) => $"https://{host.DnsName}:2379";

    public static string InitialCluster(IEnumerable<BedHost> hosts) =>
        string.Join(',', hosts.Select(host => $"{host.Name}={PeerUrl(host)}"));

    /// <summary>Bootstraps etcd01, etcd02 and etcd03 on 192.168.10.109, .110 and .114.</summary>
    public static async Task<BedCluster> StartAsync(TestBed bed, params string[] etcd)
    {
        var cluster = new BedCluster(etcd, await BedCertificates.CreateAsync($"{bed.Folder}/pki"),
            await bed.AddHostAsync("admin", 2));
        BedHost balancer = await bed.AddHostAsync("balancer", 3);
        BedHost[] hosts =
        [
            await bed.AddHostAsync("etcd01", 109, isServer: true),
            await bed.AddHostAsync("etcd02", 110, isServer: true),
            await bed.AddHostAsync("etcd03", 114, isServer: true),
        ];
        await Task.WhenAll(hosts.Select(host => cluster.StartMemberAsync(host, InitialCluster(hosts), "new")));
        StartBalancer(balancer, bed.Servers);
        foreach (string command in (string[])["user add root --no-password", "user grant-role root root", $"role add {User}",
            $"role grant-permission {User} readwrite / --prefix", $"user add {User}:{Password}", $"user grant-role {User} {User}",
            "auth enable"])
        {
            await cluster.Admin.RetryAsync([.. cluster.Etcdctl(Comparison.GoEtcdctl), .. command.Split(' ')], "already exists");
        }

        return cluster;
    }

    /// <summary>Starts or restarts a member, and waits until it serves a linearizable read.</summary>
    public async Task StartMemberAsync(BedHost host, string initialCluster, string state)
    {
        Launch(host, "--initial-cluster-token=etcd-cluster-1", $"--initial-cluster={initialCluster}",
            $"--initial-cluster-state={state}");
        await ServingAsync(host);
    }

    /// <summary>Starts a member with the flags that tell it its cluster, and does not wait.</summary>
    public void Launch(BedHost host, params string[] flags) => Members[host] = host.Start(
    [
        Program, .. etcd[1..], $"--name={host.Name}", "--data-dir=data", .. certificates.ServerFlags, "--bcrypt-cost=4",
        "--listen-peer-urls=https://0.0.0.0:2380", $"--initial-advertise-peer-urls={PeerUrl(host)}",
        "--listen-client-urls=https://0.0.0.0:2379", $"--advertise-client-urls={ClientUrl(host)}", .. flags,
    ]);

    /// <summary>Waits until a member serves a linearizable read.</summary>
    public async Task ServingAsync(BedHost host)
    {
        await Members[host].PrintedAsync("ready to serve client requests");
        await AskAsync(host, "get", "health");
    }

    /// <summary>The start of an etcdctl command line for all members, with the certificate of a user.</summary>
    public string[] Etcdctl(string program, string user = "root") =>
    [
        program, $"--endpoints={string.Join(',', Members.Keys.Select(ClientUrl))}", .. certificates.EtcdctlFlags(user),
        "--dial-timeout=20s", "--command-timeout=20s", // A busy machine can exceed the defaults.
    ];

    /// <summary>Reads from one member as root. It uses Go's etcdctl, so that no verdict depends on our own client.</summary>
    public Task<string> AskAsync(BedHost member, params string[] arguments) => admin.RetryAsync(
        [Comparison.GoEtcdctl, $"--endpoints={ClientUrl(member)}", .. certificates.EtcdctlFlags("root"), .. arguments]);

    private static void StartBalancer(BedHost host, IEnumerable<BedHost> members)
    {
        Needs.Require(File.Exists("/usr/sbin/haproxy"), "haproxy is not installed");
        File.WriteAllText($"{host.Folder}/haproxy.cfg", $"""
            global
              maxconn 200
            resolvers dns
              parse-resolv-conf
              hold valid 1s
            listen etcd
              bind :::2379 v4v6
              mode tcp
              balance roundrobin
              option redispatch 1
              timeout connect 1s
              timeout client 1h
              timeout server 1h
              default-server check inter 1s rise 1 resolvers dns resolve-prefer ipv4 init-addr libc,none
              {string.Join("\n  ", members.Select(member => $"server {member.Name} {member.DnsName}:2379"))}

            """);
        host.Start("/usr/sbin/haproxy", "-db", "-f", "haproxy.cfg");
    }
}
