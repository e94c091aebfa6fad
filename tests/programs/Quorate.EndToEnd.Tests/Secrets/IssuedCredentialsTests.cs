using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol.Transport.Issuing;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>A nightly job and a proxy, which have issued credentials but not the secret.</summary>
public sealed class IssuedCredentialsTests : IAsyncDisposable
{
    private readonly SecretCluster _cluster = new("https");

    private string Url => _cluster.Members[0].Host.ClientUrl;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Snapshot_save_chooses_a_member_of_its_profile_and_warns_once_of_its_expiry()
    {
        await StartAsync();
        string profile = $"{_cluster.Folder}/job.profile";
        CertificateAuthority issuer = ClusterSecret.Open(_cluster.Secret).Read().Clients;
        await File.WriteAllTextAsync(profile, ClientProfile.Export([Url, _cluster.Members[1].Host.ClientUrl], issuer,
            issuer.Issue(new Identity("root", "root"), DateTimeOffset.UtcNow.AddDays(-360), TimeSpan.FromDays(365))));

        Command save = await Command.RunAsync(Programs.Etcdctl,
            [$"--profile={profile}", .. SecretCluster.Timeouts, "snapshot", "save", $"{_cluster.Folder}/backup.db"]);

        Assert.True(save.ExitCode == 0, save.Error);
        Assert.Single(save.Error.Split('\n'), line => line.StartsWith($"Warning: {profile} expires", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_proxy_of_the_manual_is_healthy_and_serves_only_users_who_log_in()
    {
        Ctl root = await StartAsync();
        await root.RunAsync("user", "add", "app:password");
        await root.RunAsync("user", "grant-role", "app", "root");
        string host = Host.Loopback().Address;
        string[] blocks = ManualShell.Blocks("proxies.md", "With a cluster secret");
        await Command.OutputAsync("sh", Shell(blocks[0]));
        await using var proxy = RunningProgram.Start("sh", Shell(blocks[1]));
        await proxy.PrintedAsync("successfully notified init daemon");

        Ctl through = root with { Endpoints = $"{host}:23790" };
        await through.UntilAsync(output => output == "OK\n", "--user=app:password", "put", "a", "b");
        Assert.Contains("user name is empty", (await through.TryAsync("get", "a")).Error);
        using var http = new HttpClient();
        Assert.Contains("true", await http.GetStringAsync(new Uri($"http://{host}:23791/health")));
        Assert.Equal(["ca.crt", "proxy.crt", "proxy.key"],
            Directory.GetFiles($"{_cluster.Folder}/proxy").Select(Path.GetFileName).Order());

        string[] Shell(string block) =>
        [
            "-ec", "cd \"$0\"; PATH=$1:$2:$PATH; exec " + block.Replace("10.0.0.9", host).Replace("a:2379,b:2379,c:2379", Url),
            _cluster.Folder, Path.GetDirectoryName(Programs.Etcd)!, Path.GetDirectoryName(Programs.Etcdctl)!,
        ];
    }

    private async Task<Ctl> StartAsync()
    {
        await _cluster.CreateSecretAsync();
        await _cluster.IssueAsync("root", _cluster.AdminProfile);
        ClusterMember member = _cluster.Members[0];
        member.ExtraArguments.Add(_cluster.SecretFlag(member));
        member.Start(member.PeerEntry);
        Ctl root = _cluster.Admin with { Endpoints = Url };
        await root.UntilAsync(_ => true, "get", "a");
        return root;
    }
}
