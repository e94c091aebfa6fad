using System.Text.Json;
using Quorate.EndToEnd.Tests.Clients.Kubernetes;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.EndToEnd.Tests.Secrets;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>Does the routine jobs of a cluster with the reserved roles in place of root.</summary>
public sealed class ReservedRoleTests : IDisposable
{
    private const string Access = """
        {
          "roles": {
            "quorate-backup": [],
            "quorate-maintainer": [],
            "kube": [{"allow": "readwrite", "prefix": "/registry/"}, {"allow": "readwrite", "key": "compact_rev_key"}]
          },
          "users": {"backup": ["quorate-backup"], "cron": ["quorate-maintainer"], "kube": ["kube", "quorate-maintainer"]}
        }
        """;

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_backup_its_restore_and_maintenance_work_without_root(bool usesProxy)
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--bcrypt-cost=4");
        ClusterMember member = cluster.Members[0];
        Ctl open = Ctl.To(member) with { Options = SecretCluster.Timeouts };
        await ImportAccessAsync(open);
        foreach (string line in (string[])["user passwd backup", "user passwd cron", "user add root"])
        {
            Assert.Equal(0, (await open.TryWithInputAsync("p\n", [.. line.Split(' '), "--interactive=false"])).ExitCode);
        }

        await open.RunAsync("auth", "enable");
        Host front = usesProxy ? Host.Loopback() : member.Host;
        await using RunningProgram? proxy = usesProxy ? RunningProgram.Start(Programs.Etcd,
            ["grpc-proxy", "start", $"--listen-addr={front.Address}:2379", $"--endpoints={member.Host.ClientUrl}"]) : null;
        Ctl As(string user) => new(Programs.Etcdctl, front.ClientUrl) { Options = [.. open.Options, $"--user={user}:p"] };
        Ctl root = As("root");
        await root.UntilAsync(_ => true, "put", "/before", "1");

        await using var backup = new RunningBackup($"{_folder}/backup",
            [$"--endpoints={front.ClientUrl}", "--user=backup:p", .. open.Options]);
        backup.Start();
        await backup.SaysAsync("saved base snapshot");
        await root.RunAsync("role", "add", "later");
        string lease = (await root.RunAsync("lease", "grant", "3600")).Split(' ')[1];
        long revision = RevisionOf(await root.RunAsync("put", "/after", "2", $"--lease={lease}", "-w", "json"));
        await backup.HasAsync(revision);
        await backup.HasAsync(DateTime.UtcNow);

        await As("backup").RunAsync("snapshot", "save", $"{_folder}/snapshot.db");
        foreach (string line in (string[])[$"compact {revision}", "defrag", "endpoint hashkv", "alarm disarm"])
        {
            await As("cron").RunAsync(line.Split(' '));
        }

        // Through the proxy, the first read fills the cache.
        Assert.Equal("/before\n1\n", await As("backup").RunAsync("get", "/before", "--consistency=s"));
        Assert.EndsWith("permission denied\n", (await As("cron").TryAsync("get", "/before", "--consistency=s")).Error);
        Assert.EndsWith("permission denied\n", (await As("backup").TryAsync("del", "/before")).Error);

        Assert.Equal(0, await backup.Program!.StopAsync());
        Assert.DoesNotContain("denied", backup.Output);
        await member.KillAsync();
        member.Wipe();
        Command restored = await backup.RunAsync("restore", $"--data-dir={member.DataDirectory}");
        Assert.True(restored.ExitCode == 0, restored.Output + restored.Error);
        member.Restart();
        Ctl reader = As("backup") with { Endpoints = member.Host.ClientUrl };
        Assert.Equal("/after\n2\n/before\n1\n", await reader.UntilAsync(_ => true, "get", "--prefix", "/"));
        Assert.Contains("later\n", await reader.RunAsync("role", "list"));
        Assert.Contains("keys([/after])", await reader.RunAsync("lease", "timetolive", lease, "--keys"));
        Assert.Contains(lease, await reader.RunAsync("lease", "list"));
    }

    [Fact]
    [Interop]
    public async Task A_kube_apiserver_stores_watches_and_compacts_with_its_keys_and_the_maintainer_role()
    {
        await using var cluster = new SecretCluster("https");
        await cluster.CreateSecretAsync();
        await cluster.InitAsync();
        await ImportAccessAsync(cluster.Admin);
        await cluster.With($"--cluster-secret={cluster.Secret}")
            .RunAsync("cluster", "issue", "kube", "--pem", $"--out={_folder}/kube");
        await ControlPlane.WriteServiceAccountKeysAsync(_folder);
        await using ControlPlane plane = await ControlPlane.StartApiServerAsync(_folder,
            $"--etcd-servers={Ctl.EndpointsOf(cluster.Members)}", $"--etcd-cafile={_folder}/kube/ca.crt",
            $"--etcd-certfile={_folder}/kube/client.crt", $"--etcd-keyfile={_folder}/kube/client.key",
            "--etcd-compaction-interval=2s");

        await plane.SendAsync(HttpMethod.Post, "/api/v1/namespaces/default/pods",
            """{ "metadata": { "name": "web" }, "spec": { "containers": [{ "name": "web", "image": "web" }] } }""");
        await Eventually.HoldsAsync(async () => (await plane.KubectlAsync(
            "get --raw=/api/v1/namespaces/default/pods?resourceVersion=0")).Contains("\"web\"", StringComparison.Ordinal),
            () => plane.Output);
        long revision = RevisionOf(await cluster.Admin.RunAsync("get", "any", "-w", "json"));
        await Eventually.HoldsAsync(async () => (await cluster.Admin.TryAsync("get", "any", $"--rev={revision}")).Error
            .Contains("has been compacted", StringComparison.Ordinal), () => plane.Output, seconds: 120);

        Assert.DoesNotContain("PermissionDenied", await cluster.Admin.RunAsync("calls", "--kind=failed", "-w", "json"));
    }

    private static long RevisionOf(string json) =>
        JsonDocument.Parse(json).RootElement.GetProperty("header").GetProperty("revision").GetInt64();

    private static async Task ImportAccessAsync(Ctl root)
    {
        Command import = await root.TryWithInputAsync(Access, "auth", "import", "-", "--yes");
        Assert.True(import.ExitCode == 0, import.Output + import.Error);
    }
}
