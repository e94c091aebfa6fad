using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Members;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Storage.Schema;

namespace Quorate.EndToEnd.Tests.Mixed;

[Interop]
public sealed class MixedReservedRoleTests
{
    [Theory]
    [GoReleases]
    public async Task The_observer_role_counts_at_a_Quorate_member_and_is_an_empty_role_at_a_Go_member(string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster = await MixedClusters.StartAsync(go.Minor, Host.Loopbacks(2), [go.Etcd, Programs.Etcd],
            "--bcrypt-cost=4");
        string[] patience = ["--dial-timeout=1m", "--command-timeout=1m"];
        Ctl theirs = Ctl.To(cluster.Members[0]) with { Options = patience };
        Ctl ours = Ctl.To(cluster.Members[1]) with { Options = patience };
        foreach (string line in (string[])["user add root:p", "user add ann:p", "role add quorate-observer",
            "user grant-role ann quorate-observer", "user grant-role root root", "auth enable"])
        {
            await theirs.RunAsync(line.Split(' '));
        }

        Assert.Equal("ann\nroot\n", await ours.RunAsync("--user=ann:p", "user", "list"));
        Assert.Contains("permission denied", (await theirs.TryAsync("--user=ann:p", "user", "list")).Error);
        Assert.Contains("permission denied", (await ours.TryAsync("--user=ann:p", "role", "add", "more")).Error);
        foreach (ClusterMember member in cluster.Members)
        {
            EtcdClientOptions options = Patient.Options with { Endpoints = [member.Host.ClientUrl], Password = "p" };
            await using EtcdClient root = new(options with { User = "root" }), ann = new(options with { User = "ann" });
            await root.CallAsync(RootRoleCheck.Start, isRead: true);
            Assert.Equal(StatusCode.PermissionDenied,
                (await Assert.ThrowsAsync<EtcdException>(() => ann.CallAsync(RootRoleCheck.Start, isRead: true))).Code);
        }

        await ours.RunAsync("--user=root:p", "limit", "set", "prefix", "/a/", "--keys=5");
        Assert.Contains("/a/", await ours.RunAsync("--user=ann:p", "auth", "export"));
        Assert.Contains("this cluster has limits", (await theirs.TryAsync("--user=root:p", "auth", "export")).Error);
        await ours.RunAsync("--user=root:p", "auth", "disable");
        await cluster.AssertEqualHashesAsync();
        BucketContents[] contents = await Task.WhenAll(cluster.Members.Select(BucketContents.OfAsync));
        Assert.All([Buckets.Auth, Buckets.AuthRoles], bucket => Assert.Equal(contents[0][bucket], contents[1][bucket]));
    }

    [Theory]
    [GoReleases]
    public async Task Backups_and_maintenance_work_at_a_Quorate_member_and_the_tools_say_why_a_Go_member_denies_them(
        string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster = await MixedClusters.StartAsync(go.Minor, Host.Loopbacks(2), [go.Etcd, Programs.Etcd],
            "--bcrypt-cost=4");
        string[] patience = ["--dial-timeout=1m", "--command-timeout=1m"];
        Ctl theirs = Ctl.To(cluster.Members[0]) with { Options = patience };
        Ctl ours = Ctl.To(cluster.Members[1]) with { Options = patience };
        foreach (string line in (string[])["user add root:p", "user add job:p", "role add quorate-backup", "put old 1",
            "role add quorate-maintainer", "role add w", "role grant-permission w write k", "user grant-role job w",
            "user grant-role job quorate-backup", "user grant-role job quorate-maintainer", "auth enable"])
        {
            await ours.RunAsync(line.Split(' '));
        }

        string folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;
        string advice = $"Go etcd runs at {theirs.Endpoints}, and gives no rights for the role quorate-backup or the role "
            + "quorate-maintainer.";
        foreach (string line in (string[])["defrag", "endpoint hashkv", "get old", $"snapshot save {folder}/snapshot.db"])
        {
            await ours.RunAsync(["--user=job:p", .. line.Split(' ')]);
            Assert.Contains(advice, (await theirs.TryAsync(["--user=job:p", .. line.Split(' ')])).Error);
        }

        // Both members apply these entries. Had a reserved role counted at one of them, their hashes would differ.
        await ours.RunAsync("--user=job:p", "put", "k", "1");
        Assert.EndsWith("permission denied\n", (await ours.TryAsync("--user=job:p", "del", "k", "--prev-kv")).Error);
        await ours.RunAsync("--user=job:p", "compact", "3", "--physical");

        await using var backup = new RunningBackup($"{folder}/backup", ["--user=job:p", .. patience]);
        backup.Start($"--endpoints={theirs.Endpoints}");
        Assert.Equal(1, await backup.Program!.ExitAsync());
        Assert.Contains(advice, backup.Output);
        backup.Start($"--endpoints={theirs.Endpoints},{ours.Endpoints}");
        await backup.SaysAsync(advice);
        await backup.HasAsync(3);
        await backup.Program.StopAsync();

        await ours.RunAsync("--user=root:p", "auth", "disable");
        await cluster.AssertEqualHashesAsync();
        Directory.Delete(folder, recursive: true);
    }
}
