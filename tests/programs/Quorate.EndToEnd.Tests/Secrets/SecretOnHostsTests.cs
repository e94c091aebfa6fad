using Quorate.EndToEnd.Tests.Clients.Kubernetes;
using Quorate.EndToEnd.Tests.Hosts;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>Runs the commands of docs/operations/securing.md on named hosts, and gives issued files to other programs.</summary>
[Interop]
public sealed class SecretOnHostsTests
{
    private const string Issue = "--cluster-secret cluster.secret cluster issue";
    private const string Urls = "https://a:2379,https://b:2379,https://c:2379";

    private readonly string[] _creation = ManualShell.Blocks("securing.md", "Create a secure cluster");
    private readonly Dictionary<BedHost, RunningProgram> _members = [];
    private BedHost _admin = null!;

    [Fact]
    public async Task Three_commands_give_a_cluster_for_Kubernetes_Patroni_and_a_Go_member_whose_files_outlive_a_rotation()
    {
        await using TestBed bed = await TestBed.CreateAsync();
        _admin = await bed.AddHostAsync("admin", 2);
        BedHost go = await bed.AddHostAsync("go1", 20);
        BedHost[] hosts = [await bed.AddHostAsync("a", 11), await bed.AddHostAsync("b", 12), await bed.AddHostAsync("c", 13)];
        try
        {
            await CreateClusterAsync(hosts);
            await AdminAsync("role add app", "role grant-permission app readwrite /app/ --prefix", "user add app --no-password",
                "user grant-role app app", $"{Issue} app --pem");
            await AssertGoEtcdctlWorksAsync("app", hosts);
            await AssertKubernetesWorksAsync();
            await AssertPatroniWorksAsync();
            RunningProgram goMember = await AddGoMemberAsync(go);
            await AssertGoEtcdctlWorksAsync("app", go);

            await AdminAsync("cluster secret rotate cluster.secret", $"{Issue} app --pem --out renewed");
            await CopySecretAsync(hosts);
            await Task.WhenAll(_members.Values.Select(member => member.PrintedAsync("\"generation\":2")));
            await AssertNewPeerConnectionsAsync(hosts[1], goMember);
            await AssertGoEtcdctlWorksAsync("app", [.. hosts, go]);
            await AssertGoEtcdctlWorksAsync("renewed", [.. hosts, go]);
        }
        finally
        {
            TestContext.Current.TestOutputHelper?.WriteLine(bed.Logs);
        }
    }

    /// <summary>The cluster has to stay at the version of the Go member. A variable leaves the commands as they are.</summary>
    private static string[] Shell(string line) =>
    [
        "sh", "-ec", $"export ETCD_COMPAT_VERSION={GoEtcd.Newest.Minor} PATH=\"$0:$1:$PATH\"; exec {line}",
        Path.GetDirectoryName(Programs.Etcd)!, Path.GetDirectoryName(Programs.Etcdctl)!,
    ];

    private static string NameOf(BedHost host) => $"m{host.Number % 10}";

    private async Task CreateClusterAsync(BedHost[] hosts)
    {
        Assert.Equal(0, (await _admin.RunAsync(Shell(_creation[0]))).ExitCode);
        await CopySecretAsync(hosts);
        Array.ForEach(hosts, StartMember);
        RunningProgram init = _admin.Start(Shell(_creation[2]));
        Assert.True(await init.ExitAsync(seconds: 180) == 0, init.Output);
        Assert.Contains("its voters are m1, m2, m3", init.Output);
        Assert.Contains($"endpoints: {Urls}", await File.ReadAllLinesAsync($"{_admin.Folder}/admin.profile"));
        Assert.Contains("Authentication Status: true", await AdminAsync("auth status"));
    }

    private Task<string> CopySecretAsync(BedHost[] hosts) =>
        _admin.ShellAsync(string.Join('\n', hosts.Select(host => $"cp cluster.secret '{host.Folder}'")));

    private void StartMember(BedHost host) =>
        _members[host] = host.Start(Shell(_creation[1].Replace("m1", NameOf(host), StringComparison.Ordinal)));

    /// <summary>Runs etcdctl commands with the profile from "cluster init", and returns the output of the last one.</summary>
    private async Task<string> AdminAsync(params string[] commands)
    {
        string output = "";
        foreach (string command in commands)
        {
            output = await _admin.RetryAsync(
                ["env", "ETCDCTL_PROFILE=admin.profile", Programs.Etcdctl, .. SecretCluster.Timeouts, .. command.Split(' ')],
                doneError: "already exists");
        }

        return output;
    }

    private async Task<string[][]> ListMembersAsync() =>
        [.. (await AdminAsync("member list")).TrimEnd().Split('\n').Select(line => line.Split(", "))];

    private async Task AssertGoEtcdctlWorksAsync(string files, params BedHost[] hosts)
    {
        foreach (BedHost host in hosts)
        {
            string[] etcdctl =
            [
                Comparison.GoEtcdctl, $"--endpoints=https://{host.Name}:2379", .. SecretCluster.Timeouts,
                $"--cacert={files}/ca.crt", $"--cert={files}/client.crt", $"--key={files}/client.key",
            ];
            await _admin.RetryAsync([.. etcdctl, "put", "/app/key", host.Name]);
            Assert.Equal($"/app/key\n{host.Name}\n", await _admin.RetryAsync([.. etcdctl, "get", "/app/key"]));
            Assert.Equal("", await _admin.RetryAsync([.. etcdctl, "put", "/other", "value"], doneError: "permission denied"));
        }
    }

    private async Task AssertKubernetesWorksAsync()
    {
        await AdminAsync("role add quorate-maintainer", "role add kube", "role grant-permission kube readwrite compact_rev_key",
            "role grant-permission kube readwrite /registry/ --prefix", "user add kube --no-password",
            "user grant-role kube kube", "user grant-role kube quorate-maintainer", $"{Issue} kube --pem");
        await ControlPlane.WriteServiceAccountKeysAsync(_admin.Folder);
        await File.WriteAllTextAsync($"{_admin.Folder}/tokens", "secret,test,1\n");
        await File.WriteAllTextAsync($"{_admin.Folder}/namespace.json", """{ "metadata": { "name": "secured" } }""");
        RunningProgram server = _admin.Start(ControlPlane.Find("kube-apiserver"), $"--etcd-servers={Urls}",
            "--etcd-cafile=kube/ca.crt", "--etcd-certfile=kube/client.crt", "--etcd-keyfile=kube/client.key",
            $"--advertise-address={_admin.IPv4}", "--cert-dir=apiserver", "--token-auth-file=tokens", "--watch-cache=false",
            "--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file=pki/sa.pub",
            "--service-account-signing-key-file=pki/sa.key", "--service-cluster-ip-range=10.96.0.0/16");
        await PrintedAsync(server, "Serving securely");
        string[] kubectl =
        [
            ControlPlane.Find("kubectl"), $"--server=https://{_admin.IPv4}:6443", "--token=secret", "--kubeconfig=/dev/null",
            "--certificate-authority=apiserver/apiserver.crt",
        ];
        await _admin.RetryAsync([.. kubectl, "create", "--raw=/api/v1/namespaces", "-f", "namespace.json"], "already exists");
        Assert.Contains("\"name\":\"secured\"", await _admin.RetryAsync([.. kubectl, "get", "--raw=/api/v1/namespaces/secured"]));
        await server.KillAsync();
    }

    private async Task AssertPatroniWorksAsync()
    {
        await AdminAsync("role add patroni", "role grant-permission patroni readwrite /service/ --prefix",
            "user add patroni:secret", "user grant-role patroni patroni", $"{Issue} patroni --for=json");
        await _admin.ShellAsync("chmod o+x ..");
        string files = $"{_admin.Folder}/patroni";

        // Without use_proxies, Patroni before 4.1.1 lists the members before it logs in, which current Go etcd refuses too.
        RunningProgram patroni = _admin.Start(await Patroni.ConfigureAsync(files, _admin.IPv4,
            $"hosts: 'a:2379,b:2379,c:2379', protocol: https, cacert: {files}/ca.crt, cert: {files}/client.crt, "
            + $"key: {files}/client.key, username: patroni, password: secret, use_proxies: true"));
        await PrintedAsync(patroni, "the leader with the lock");
        Assert.Equal("one\n", await AdminAsync($"get {Patroni.LeaderKey} --print-value-only"));
    }

    /// <summary>Waits for a program that needs much CPU time to start.</summary>
    private static Task PrintedAsync(RunningProgram program, string text) => Eventually.HoldsAsync(
        () => Task.FromResult(program.Output.Contains(text, StringComparison.Ordinal)), () => program.Ending, seconds: 300);

    private async Task<RunningProgram> AddGoMemberAsync(BedHost host)
    {
        string peers = string.Join(',', (await ListMembersAsync()).Select(row => $"{row[2]}={row[3]}"));

        // Go etcd compares its flags with the list of any member. After the health check, all have applied the change.
        await AdminAsync($"{Issue} go1 --for=member --hosts=go1,{host.DnsName} --out {host.Folder}/go1",
            $"member add go1 --peer-urls={BedCluster.PeerUrl(host)}", "endpoint health");
        RunningProgram member = host.Start(
        [
            GoEtcd.Newest.Etcd, "--name=go1",
            .. ManualShell.Block("../reference/mixed-clusters.md", "Certificates for a Go member", "flags").Split(),
            "--listen-peer-urls=https://0.0.0.0:2380", $"--initial-advertise-peer-urls={BedCluster.PeerUrl(host)}",
            "--listen-client-urls=https://0.0.0.0:2379", $"--advertise-client-urls={BedCluster.ClientUrl(host)}",
            $"--initial-cluster={peers},go1={BedCluster.PeerUrl(host)}", "--initial-cluster-state=existing",
        ]);
        await member.PrintedAsync("ready to serve client requests");
        return member;
    }

    /// <summary>Restarts a member, because open connections would hide a certificate that is no longer accepted.</summary>
    private async Task AssertNewPeerConnectionsAsync(BedHost host, RunningProgram goMember)
    {
        string id = (await ListMembersAsync()).Single(row => row[2] == NameOf(host))[0];
        await _members[host].StopAsync();
        int start = goMember.Output.Length;
        StartMember(host);

        // Go etcd reads the streams that it has dialed, and writes those that it has accepted.
        foreach (string direction in (string[])["stream-reader-type", "stream-writer-type"])
        {
            string[] parts = ["established TCP streaming connection", direction, id];
            await Eventually.HoldsAsync(
                () => Task.FromResult(goMember.Output[start..].Split('\n').Any(line => parts.All(line.Contains))),
                () => $"no {direction}: {goMember.Ending}", seconds: 120);
        }
    }
}
