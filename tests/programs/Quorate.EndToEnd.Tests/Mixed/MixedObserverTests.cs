using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Members;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Storage.Schema;

namespace Quorate.EndToEnd.Tests.Mixed;

[Interop]
public sealed class MixedObserverTests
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
}
