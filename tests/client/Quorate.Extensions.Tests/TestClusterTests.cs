namespace Quorate.Extensions.Tests;

public sealed class TestClusterTests
{
    [Fact]
    public async Task A_test_cluster_keeps_serving_while_a_member_is_stopped_and_restarted()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync(members: 3);
        Assert.Equal(3, (await etcd.Client.ListMembersAsync()).Count);
        await etcd.Client.PutAsync("greeting", "hello");
        string[] endpoints = [.. etcd.Endpoints];
        await etcd.StopAsync(1);
        Assert.Equal("hello", (await etcd.Client.GetAsync("greeting"))?.ValueText);
        await etcd.Client.PutAsync("greeting", "good day");
        await etcd.StartAsync(1);
        Assert.Equal(endpoints, etcd.Endpoints);
        await using var other = new EtcdClient(etcd.Endpoints[1]);
        Assert.Equal("good day", (await other.GetAsync("greeting"))?.ValueText);
    }

    [Fact]
    public async Task Advancing_the_time_expires_only_leases_that_are_not_renewed()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await using EtcdSession session = await etcd.Client.OpenSessionAsync(TimeSpan.FromSeconds(30));
        await etcd.Client.PutAsync("kept", "", session.LeaseId);
        LeaseInfo lease = await etcd.Client.GrantLeaseAsync(TimeSpan.FromSeconds(60));
        await etcd.Client.PutAsync("left", "", lease.Id);
        await etcd.AdvanceAsync(TimeSpan.FromSeconds(50));
        Assert.Equal(2, await etcd.Client.CountAsync(KeyRange.All));
        await etcd.AdvanceAsync(TimeSpan.FromSeconds(20));
        Assert.Equal("kept", Assert.Single(await etcd.Client.GetPrefixAsync("")).KeyText);
        Assert.False(session.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task Disposing_a_test_cluster_deletes_its_directory()
    {
        string[] Folders() => Directory.GetDirectories(Path.GetTempPath(), "etcd-*");
        string folder;
        await using (EtcdTestCluster etcd = await EtcdTestCluster.StartAsync(configure: options => options.Name = "only"))
        {
            Assert.Equal("only", (await etcd.Client.ListMembersAsync())[0].Name);
            folder = Path.GetDirectoryName((await etcd.Client.ListMembersAsync())[0].PeerUrls[0]["unix://".Length..])!;
            Assert.Contains(folder, Folders());
        }

        Assert.DoesNotContain(folder, Folders());
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => EtcdTestCluster.StartAsync(members: 0));
    }
}
