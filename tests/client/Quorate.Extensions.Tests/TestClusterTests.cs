namespace Quorate.Extensions.Tests;

public sealed class TestClusterTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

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
        await using EtcdClient other = Patient.Client(etcd.Endpoints[1]);
        Assert.Equal("good day", (await other.GetAsync("greeting"))?.ValueText);
    }

    [Theory]
    [InlineData(1, new[] { 0 })]
    [InlineData(3, new[] { 0 })]
    [InlineData(3, new[] { 1, 2 })]
    public async Task Disposing_a_lock_does_not_wait_for_stopped_members_and_releases_it_when_they_return(
        int members, int[] stopped)
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync(members);
        EtcdClient client = etcd.Connect(options => options with { Endpoints = [etcd.Endpoints[0]] });
        EtcdSession session = await client.OpenSessionAsync(TimeSpan.FromHours(1));
        EtcdLock[] locks = [await client.LockAsync("own", TimeSpan.FromHours(1)), await session.LockAsync("shared")];
        await Task.WhenAll(stopped.Select(etcd.StopAsync));

        Assert.All(locks, held => Assert.True(held.DisposeAsync().AsTask().IsCompletedSuccessfully));

        await Task.WhenAll(stopped.Select(member => etcd.StartAsync(member)));
        await Eventually.HoldsAsync(async () => await etcd.Client.CountAsync(KeyRange.All) == 0);
    }

    [Fact]
    public async Task Advancing_the_clock_of_a_test_cluster_expires_only_leases_that_are_not_kept_alive()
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
    public async Task Advancing_the_clock_does_not_wait_in_real_time_for_the_renewals_of_a_short_lease()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await using EtcdLock held = await etcd.Client.LockAsync("l", TimeSpan.FromSeconds(25));
        await etcd.AdvanceAsync(TimeSpan.FromMinutes(15)).WaitAsync(s_limit);
        Assert.False(held.IsLost);
    }

    [Fact]
    public async Task Advancing_the_clock_keeps_a_lock_whose_lease_is_just_being_granted()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.PutWithTtlAsync("left", "", TimeSpan.FromMinutes(1));
        Task? advancing = null;
        var onGrant = new CallObserver((method, _) =>
            advancing ??= method == "LeaseGrant" ? etcd.AdvanceAsync(TimeSpan.FromMinutes(2)) : null);

        await using EtcdLock held = await etcd.Connect(options => options with { Interceptors = [onGrant] }).LockAsync("l");
        await advancing!.WaitAsync(s_limit);

        Assert.False(held.IsLost);
        Assert.Equal(held.Key, Assert.Single(await etcd.Client.GetPrefixAsync("")).KeyText);
    }

    [Fact]
    public async Task The_members_of_a_test_cluster_can_be_started_one_by_one_after_all_were_stopped()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync(members: 3);
        await etcd.Client.PutAsync("greeting", "hello");
        await Task.WhenAll(etcd.StopAsync(0), etcd.StopAsync(1), etcd.StopAsync(2));
        await etcd.StartAsync(0).WaitAsync(s_limit);
        await etcd.StopAsync(0).WaitAsync(s_limit);
        await etcd.StartAsync(1).WaitAsync(s_limit);
        await etcd.StartAsync(2).WaitAsync(s_limit);
        EtcdClient client = etcd.Connect(options => options with { Endpoints = [etcd.Endpoints[1]] });
        Assert.Equal("hello", (await client.GetAsync("greeting"))?.ValueText);
    }

    [Fact]
    public async Task The_clock_of_a_test_cluster_can_be_advanced_even_if_the_cluster_requires_auth_or_is_down()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        await etcd.Client.AddUserAsync("root", "secret");
        await etcd.Client.GrantRoleAsync("root", "root");
        await etcd.Client.EnableAuthAsync();
        EtcdClient root = etcd.Connect(options => options with { User = "root", Password = "secret" });
        await root.PutAsync("left", "", (await root.GrantLeaseAsync(TimeSpan.FromSeconds(30))).Id);
        EtcdSession session = await root.OpenSessionAsync(TimeSpan.FromMinutes(10));
        await etcd.AdvanceAsync(TimeSpan.FromMinutes(1));
        Assert.Null(await root.GetAsync("left"));
        await etcd.StopAsync(0);
        await etcd.AdvanceAsync(TimeSpan.FromHours(1)).WaitAsync(s_limit);
        await Eventually.HoldsAsync(() => session.IsLost);
    }

    [Fact]
    public async Task Disposing_a_test_cluster_deletes_its_directory_and_is_idempotent()
    {
        string[] Folders() => Directory.GetDirectories(Path.GetTempPath(), "etcd-*");
        string folder = "";
        await using (EtcdTestCluster etcd = await EtcdTestCluster.StartAsync(configure: options =>
            (options.Name, folder) = ("only", Path.GetDirectoryName(options.DataDirectory)!)))
        {
            Assert.Equal("only", (await etcd.Client.ListMembersAsync())[0].Name);
            Assert.Contains(folder, Folders());
            await etcd.DisposeAsync();
        }

        Assert.DoesNotContain(folder, Folders());
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => EtcdTestCluster.StartAsync(members: 0));
    }
}
