using Quorate.EndToEnd.Tests.Processes;
using Quorate.Storage.Schema;

namespace Quorate.EndToEnd.Tests.Mixed;

[Interop]
public sealed class ForeignNameTests
{
    /// <summary>
    /// A terminal with Latin-1 encoding can produce user and role names that are not valid UTF-8. etcd up to 3.6 accepts such
    /// names.
    /// </summary>
    [Theory]
    [GoReleases(From = "3.5", To = "3.6")]
    public async Task Quorate_and_Go_etcd_store_user_and_role_names_with_invalid_UTF8_identically(string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster = await MixedClusters.StartAsync(go.Minor, Host.Loopbacks(2),
            [go.Etcd, Programs.Etcd], "--bcrypt-cost=4");
        ClusterMember ours = cluster.Members[1];
        await TypeAsync("""
            c user add $'j\xfcrgen:p'; c user add $'j\xf6rgen:p'; c user add root:p; c user grant-role root root
            for role in $'b\xfcro' $'b\xa4' bü b😀 bＡ; do c role add $role; c user grant-role $'j\xfcrgen' $role; done
            c role grant-permission $'b\xfcro' readwrite key
            """);
        await ours.Program!.StopAsync();
        ours.Restart();
        await cluster.HealthyAsync();
        await TypeAsync("""
            c auth enable; c --user $'j\xfcrgen:p' put key allowed; ! c --user $'j\xf6rgen:p' put key denied
            c --user root:p auth disable; c user delete $'j\xf6rgen'
            """);

        Assert.Equal("key\nallowed\n", await Ctl.To(ours).RunAsync("get", "key"));
        string listed = (await Ctl.To(ours).RunAsync("user", "list")).Split('\n')[0];
        Assert.Contains("not valid UTF-8", (await Ctl.To(ours).TryAsync("user", "delete", listed)).Error);
        BucketContents[] contents = await Task.WhenAll(cluster.Members.Select(BucketContents.OfAsync));
        Assert.All([Buckets.Auth, Buckets.AuthUsers, Buckets.AuthRoles, Buckets.Key],
            bucket => Assert.Equal(contents[0][bucket], contents[1][bucket]));

        Task TypeAsync(string lines) => Command.OutputAsync("bash", ["-ec",
            $"c() {{ {go.Etcdctl} --endpoints={cluster.Members[0].Host.ClientUrl} \"$@\"; }}\n{lines}"]);
    }
}
