using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients.Kubernetes;

/// <summary>
/// A member that runs with the flags and certificates from kubeadm's static pod manifest. The test changes only addresses
/// and file paths.
/// </summary>
internal sealed class ManifestMember(string name, Host host, string folder, string program, string[] flags, string[] probes)
    : IAsyncDisposable
{
    /// <summary>
    /// A placeholder address to give to kubeadm, which rejects loopback addresses. The member's real address replaces it in the
    /// generated manifest.
    /// </summary>
    private const string Written = "192.168.10.109";

    private string[] _flags = flags;

    public string Name => name;

    public string PeerEntry => $"{name}=https://{host.Address}:2380";

    public string ClientUrl => $"https://{host.Address}:2379";

    public string PeerUrl => $"https://{host.Address}:2380";

    public RunningProgram? Program { get; private set; }

    /// <summary>Runs kubeadm to generate the certificates and the manifest of a member.</summary>
    /// <param name="folder">Contains the CAs in <c>pki</c>. The member's files go into a subfolder.</param>
    public static async Task<ManifestMember> CreateAsync(string name, Host host, string folder, string program)
    {
        string own = Path.Combine(folder, name), kubeadm = ControlPlane.Find("kubeadm");
        Directory.CreateDirectory($"{own}/etcd");
        File.Copy($"{folder}/pki/etcd/ca.crt", $"{own}/etcd/ca.crt");
        File.Copy($"{folder}/pki/etcd/ca.key", $"{own}/etcd/ca.key");
        string configuration = $"{own}/kubeadm.yaml";
        await File.WriteAllTextAsync(configuration, $$"""
            apiVersion: kubeadm.k8s.io/v1beta4
            kind: InitConfiguration
            localAPIEndpoint: { advertiseAddress: {{Written}} }
            nodeRegistration: { name: {{name}} }
            ---
            apiVersion: kubeadm.k8s.io/v1beta4
            kind: ClusterConfiguration
            kubernetesVersion: {{ControlPlane.Version}}
            certificatesDir: {{own}}
            etcd: { local: { dataDir: {{own}}/data, serverCertSANs: [{{host.Address}}], peerCertSANs: [{{host.Address}}] } }
            """);
        await Command.OutputAsync(kubeadm, ["init", "phase", "certs", "etcd-server", "--config", configuration]);
        await Command.OutputAsync(kubeadm, ["init", "phase", "certs", "etcd-peer", "--config", configuration]);
        Command manifest = await Command.RunAsync(kubeadm,
            ["init", "phase", "etcd", "local", "--dry-run", "--config", configuration],
            environment: new Dictionary<string, string> { ["KUBEADM_INIT_DRYRUN_DIR"] = own });
        string[] flags = [.. manifest.Output.Split('\n').Select(line => line.Trim()).Where(line => line.StartsWith("- --",
            StringComparison.Ordinal)).Select(line => line[2..].Replace("https://127.0.0.1:2379,", "", StringComparison.Ordinal)
                .Replace(Written, host.Address, StringComparison.Ordinal)
                .Replace("127.0.0.1", host.Address, StringComparison.Ordinal))];
        Assert.Contains("--client-cert-auth=true", flags);
        string[] probes = [.. manifest.Output.Split("httpGet:").Skip(1).Select(probe => probe.Split("path: ")[1].Split('\n')[0])];
        Assert.Contains("/livez", probes);
        return new ManifestMember(name, host, own, program, flags, probes);
    }

    /// <summary>Changes the flags so that the next start joins the existing members, as "kubeadm join" does.</summary>
    public void Join(IEnumerable<ManifestMember> members) => _flags =
    [
        .. _flags.Where(flag => !flag.StartsWith("--initial-cluster=", StringComparison.Ordinal)),
        "--initial-cluster-state=existing",
        $"--initial-cluster={string.Join(',', members.Append(this).Select(member => member.PeerEntry))}",
    ];

    /// <summary>Starts the member, and waits until all probes of the manifest succeed.</summary>
    /// <param name="staysLearner">Whether to leave out /readyz, which a learner fails.</param>
    public async Task StartAsync(bool staysLearner = false)
    {
        Program = RunningProgram.Start(program, _flags);
        using var http = new HttpClient();
        await Eventually.HoldsAsync(async () =>
            {
                try
                {
                    await Task.WhenAll(probes.Where(path => !staysLearner || path != "/readyz")
                        .Select(path => http.GetStringAsync(new Uri($"http://{host.Address}:2381{path}"))));
                    return true;
                }
                catch (HttpRequestException)
                {
                    return false;
                }
            },
            () => Program.Output);
    }

    /// <summary>Restores the data directory from a snapshot, as described in docs/operations/restore.md.</summary>
    public async Task RestoreAsync(string snapshot, IEnumerable<ManifestMember> members)
    {
        Directory.Delete($"{folder}/data", recursive: true);
        await Command.OutputAsync(Programs.Etcdutl,
        [
            "snapshot", "restore", snapshot, "--data-dir", $"{folder}/data", "--name", name,
            "--initial-advertise-peer-urls", PeerUrl,
            "--initial-cluster", string.Join(',', members.Select(member => member.PeerEntry)), "--bump-revision", "1000000000",
            "--mark-compacted",
        ]);
    }

    public ValueTask DisposeAsync() => Program?.DisposeAsync() ?? default;
}
