using System.Net;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>The ways to and from a cluster secret in docs/operations/securing.md other than "cluster init".</summary>
public sealed class SecretMigrationTests
{
    private readonly List<string> _keys = [];

    [Fact]
    public async Task A_bootstrap_with_initial_cluster_has_authentication_from_its_first_response()
    {
        await using var cluster = new SecretCluster("https");
        await cluster.CreateSecretAsync();
        await cluster.IssueAsync("root", cluster.AdminProfile);
        Ctl stranger = await IssueWithoutUserAsync(cluster);
        foreach (ClusterMember member in cluster.Members)
        {
            member.ExtraArguments.Add(cluster.SecretFlag(member));
            member.Start(cluster.InitialCluster);
        }

        await AssertRefusedAsync(stranger, "permission denied");
        await WriteAndReadAllAsync(cluster.Admin);
        await cluster.SettledAsync();
    }

    [Fact]
    public async Task A_member_that_missed_a_rotation_is_diagnosed_and_returns_and_can_leave_the_secret_for_files()
    {
        await using var cluster = new SecretCluster("https");
        await cluster.CreateSecretAsync();
        cluster.Members.ForEach(member => member.ExtraArguments.Add(cluster.SecretFlag(member)));
        cluster.Members.ForEach(member => member.Start(cluster.InitialCluster));
        Ctl holder = cluster.With($"--cluster-secret={cluster.Secret}");
        await WriteAndReadAllAsync(holder);
        ClusterMember late = cluster.Members[2];
        await late.Program!.StopAsync();
        await holder.RunAsync("cluster", "secret", "rotate");
        await holder.RunAsync("cluster", "secret", "retire", "--force");
        await cluster.IssueAsync("root", cluster.AdminProfile);
        cluster.Members[..2].ForEach(cluster.CopySecretTo);

        late.Restart();

        // The command waits out its timeout for the member that serves no clients.
        Ctl impatient = cluster.Admin with { Options = [$"--profile={cluster.AdminProfile}"] };
        Command? status = null;
        await Eventually.HoldsAsync(async () => (status = await impatient.TryAsync("member", "status")).Output
            .Contains("If it has missed a rotation", StringComparison.Ordinal), () => $"{status}", seconds: 300);
        Assert.Contains("unknown authority", status!.Output);
        cluster.CopySecretTo(late);
        await WriteAndReadAllAsync(cluster.Admin);

        string files = $"{cluster.Folder}/files";
        await holder.RunAsync("cluster", "issue", late.Name, "--for=member", $"--hosts={late.Host.Address}", $"--out={files}");
        await StopAndConfigureAsync(late,
            [.. ManualShell.Block("securing.md", "To certificate files", "flags").Split()
                .Select(word => word.Replace("m1", files))]);
        late.Restart();
        await WriteAndReadAllAsync(cluster.Admin);
    }

    [Fact]
    public async Task A_cluster_moves_from_plain_HTTP_one_member_at_a_time()
    {
        await using var cluster = new SecretCluster("http");
        cluster.Members.ForEach(member => member.Start(cluster.InitialCluster));
        await WriteAndReadAllAsync(cluster.With());
        await cluster.CreateSecretAsync();
        foreach (ClusterMember member in cluster.Members)
        {
            await StopAndConfigureAsync(member, cluster.SecretFlag(member), "--cluster-secret-allow-http");
            member.Restart();
            await WriteAndReadAllAsync(cluster.With());
        }

        await cluster.IssueAsync("root", cluster.AdminProfile);
        await cluster.StatusSaysAsync("has --cluster-secret-allow-http");
        foreach (ClusterMember member in cluster.Members)
        {
            await MoveToHttpsAsync(cluster, member, joins: member.Name != "m2");
            await WriteAndReadAllAsync(cluster.Admin);
        }

        await cluster.Admin.UntilAsync(list => !list.Contains("http://", StringComparison.Ordinal), "member", "list");
        await cluster.StatusSaysAsync("Authentication is disabled");
        await EnableAuthenticationAsync(cluster);
    }

    [Fact]
    public async Task A_cluster_moves_from_its_own_CAs_one_member_at_a_time()
    {
        await using var cluster = new SecretCluster("https");
        using var peers = new TestAuthority(cluster.Folder, "peer-ca");
        using var clients = new TestAuthority(cluster.Folder, "ca");
        foreach (ClusterMember member in cluster.Members)
        {
            member.ExtraArguments.AddRange([.. Certify(member, peers, "peer-"), .. Certify(member, clients, "")]);
            member.Start(cluster.InitialCluster);
        }

        clients.Sign("root").Dispose();
        Ctl old = cluster.With(
            $"--cacert={clients.CaFile}", $"--cert={cluster.Folder}/root.crt", $"--key={cluster.Folder}/root.key");
        await WriteAndReadAllAsync(old);

        await cluster.CreateSecretAsync($"--trust-peer-ca={peers.CaFile}", $"--trust-client-ca={clients.CaFile}");
        await Command.OutputAsync("sh", ["-ec", """
            (echo; "$0" cluster secret show "$1" --ca=peer) >> "$2"
            (echo; "$0" cluster secret show "$1" --ca=client) >> "$3"
            """, Programs.Etcdctl, cluster.Secret, peers.CaFile, clients.CaFile]);
        foreach (ClusterMember member in cluster.Members)
        {
            // Members remember the callers of the previous CAs for this lifetime, instead of ten minutes.
            await StopAndConfigureAsync(member, cluster.SecretFlag(member), "--cluster-secret-cert-lifetime=5s");
            member.Restart();
            await WriteAndReadAllAsync(old);
        }

        await cluster.IssueAsync("root", cluster.AdminProfile);
        await cluster.RetireAsync();
        cluster.Members.ForEach(cluster.CopySecretTo);
        await EnableAuthenticationAsync(cluster);
        await AssertRefusedAsync(old with { Options = [.. old.Options.Except(SecretCluster.Timeouts)] }, "certificate");
    }

    /// <summary>Signs a certificate for one port, and returns its flags. Calls between members come from localhost.</summary>
    private static string[] Certify(ClusterMember member, TestAuthority authority, string port)
    {
        authority.Sign(port + member.Name, IPAddress.Parse(member.Host.Address), "localhost").Dispose();
        string path = Path.Combine(Path.GetDirectoryName(authority.CaFile)!, port + member.Name);
        return
        [
            $"--{port}cert-file={path}.crt", $"--{port}key-file={path}.key", $"--{port}trusted-ca-file={authority.CaFile}",
            $"--{port}client-cert-auth",
        ];
    }

    private static async Task MoveToHttpsAsync(SecretCluster cluster, ClusterMember member, bool joins)
    {
        Host secure = member.Host with { Scheme = "https" };
        if (!joins)
        {
            await cluster.ChangeAsync($"member update {member.Name} --peer-urls={secure.PeerUrl}");
        }

        // The last value of a flag counts.
        await StopAndConfigureAsync(member, cluster.SecretFlag(member), $"--listen-peer-urls={secure.PeerUrl}",
            $"--initial-advertise-peer-urls={secure.PeerUrl}", $"--listen-client-urls={secure.ClientUrl}",
            $"--advertise-client-urls={secure.ClientUrl}");
        if (joins)
        {
            member.ExtraArguments.Add($"--join={cluster.Endpoints}");
            member.Join(cluster.Members);
        }
        else
        {
            member.Start(cluster.InitialCluster.Replace("http:", "https:", StringComparison.Ordinal));
        }
    }

    private static async Task StopAndConfigureAsync(ClusterMember member, params string[] flags)
    {
        member.ExtraArguments.Clear();
        member.ExtraArguments.AddRange(flags);
        await member.Program!.StopAsync();
    }

    private static async Task<Ctl> IssueWithoutUserAsync(SecretCluster cluster)
    {
        await cluster.IssueAsync("stranger", $"{cluster.Folder}/stranger.profile");
        return cluster.With($"--profile={cluster.Folder}/stranger.profile");
    }

    private static IEnumerable<Ctl> EachMember(Ctl ctl) => ctl.Endpoints.Split(',').Select(one => ctl with { Endpoints = one });

    /// <summary>Retries a put at each member until it fails for the given reason. No attempt may succeed.</summary>
    private static Task AssertRefusedAsync(Ctl ctl, string reason) => Task.WhenAll(EachMember(ctl).Select(member =>
    {
        Command? put = null;
        return Eventually.HoldsAsync(async () =>
        {
            put = await member.TryAsync("put", "refused", "value");
            Assert.NotEqual(0, put.ExitCode);
            return put.Error.Contains(reason, StringComparison.Ordinal);
        }, () => $"{put}", seconds: 120);
    }));

    private async Task EnableAuthenticationAsync(SecretCluster cluster)
    {
        await cluster.ChangeAsync("user add root --no-password");
        await cluster.ChangeAsync("auth enable");
        await cluster.SettledAsync();
        await WriteAndReadAllAsync(cluster.Admin);
        await AssertRefusedAsync(await IssueWithoutUserAsync(cluster), "permission denied");
    }

    /// <summary>Writes a new key through each member, and asserts that the member has all keys so far.</summary>
    private async Task WriteAndReadAllAsync(Ctl ctl)
    {
        foreach (Ctl member in EachMember(ctl))
        {
            _keys.Add($"key{_keys.Count:D2}");
            await member.UntilAsync(_ => true, "put", _keys[^1], _keys[^1]);
            string values = await member.UntilAsync(_ => true, "get", "key", "--prefix", "--print-value-only");
            Assert.Equal(_keys, values.TrimEnd().Split('\n'));
        }
    }
}
