using Quorate.EndToEnd.Tests.Processes;
using Quorate.Storage.Schema;

namespace Quorate.EndToEnd.Tests.Mixed;

[Interop]
public sealed class MixedLimitTests
{
    /// <summary>
    /// Go etcd members accept puts beyond the limit on the number of keys, but Quorate members count those keys too.
    /// </summary>
    [Theory]
    [GoReleases]
    public async Task Only_Quorate_members_enforce_a_limit_on_the_number_of_keys(
        string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster = await MixedClusters.StartAsync(go.Minor, Host.Loopbacks(2),
            [go.Etcd, Programs.Etcd]);
        string[] patience = ["--dial-timeout=1m", "--command-timeout=1m"];
        Ctl theirs = Ctl.To(cluster.Members[0]) with { Options = patience };
        Ctl ours = Ctl.To(cluster.Members[1]) with { Options = patience };
        await ours.RunAsync("limit", "set", "prefix", "/é a/", "--keys=5");
        await ours.RunAsync("limit", "set", "prefix", "/é a/", "--keys=1");
        await theirs.RunAsync("put", "/é a/1", "v");
        await theirs.RunAsync("put", "/é a/2", "v");

        Assert.Equal("prefix \"/é a/\" keys: 2 of 1\n", await ours.RunAsync("limit", "list"));
        Assert.Contains("is limited to 1 keys", (await ours.TryAsync("put", "/é a/3", "v")).Error);
        Assert.Contains("is not known: Go etcd has no limits", (await theirs.TryAsync("limit", "list")).Error);
        Assert.Contains("this server has no limits", (await theirs.TryAsync("limit", "set", "prefix", "/b", "--keys=1")).Error);
        Assert.Equal("2\n", await ours.RunAsync("del", "--prefix", ""));
        Assert.Equal("quorate-limit:keys=1:/é%20a/\n", await theirs.RunAsync("role", "list"));
        await cluster.AssertEqualHashesAsync();
        BucketContents[] contents = await Task.WhenAll(cluster.Members.Select(BucketContents.OfAsync));
        Assert.All([Buckets.Auth, Buckets.AuthRoles], bucket => Assert.Equal(contents[0][bucket], contents[1][bucket]));
    }
}
