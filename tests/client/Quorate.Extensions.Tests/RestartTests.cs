namespace Quorate.Extensions.Tests;

/// <summary>Watches, lock waiters and election candidates must survive a compaction and a restart of the only member.</summary>
public sealed class RestartTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Watches_locks_and_elections_survive_a_compaction_and_a_server_restart()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        EtcdClient client = etcd.Client;
        await using EtcdSession first = await client.OpenSessionAsync(), second = await client.OpenSessionAsync();
        Leadership leader = await first.CampaignAsync("primary", "one");
        EtcdLock held = await first.LockAsync("build");
        await using IAsyncEnumerator<EtcdPair> leaders = client.ObserveLeaderAsync("primary").GetAsyncEnumerator();
        Assert.True(await leaders.MoveNextAsync());
        Assert.Equal("one", leaders.Current.ValueText);
        await using IAsyncEnumerator<EtcdPair> none = client.ObserveLeaderAsync("vacant").GetAsyncEnumerator();
        Task<bool> nextLeader = leaders.MoveNextAsync().AsTask(), anyLeader = none.MoveNextAsync().AsTask();
        await client.PutAsync("quiet", "1");
        await using EtcdWatch watch = await client.StartWatchAsync("quiet");
        await using IAsyncEnumerator<WatchBatch> changes = watch.GetAsyncEnumerator();
        Task<bool> change = changes.MoveNextAsync().AsTask();
        Task<Leadership> campaign = second.CampaignAsync("primary", "two");
        Task<EtcdLock> waiting = second.LockAsync("build");
        await Eventually.HoldsAsync(async () => await client.CountAsync(KeyRange.Prefix("primary/")) == 2
            && await client.CountAsync(KeyRange.Prefix("build/")) == 2);

        await client.PutAsync("other", "1");
        await client.CompactAsync(await client.PutAsync("other", "2"), isPhysical: true);
        await etcd.StopAsync(0);
        await etcd.StartAsync(0);

        await client.PutAsync("quiet", "2");
        Assert.True(await change.WaitAsync(s_limit));
        Assert.Equal("2", changes.Current.Events[0].Pair.ValueText);
        Assert.False(campaign.IsCompleted || waiting.IsCompleted || nextLeader.IsCompleted || anyLeader.IsCompleted);
        await leader.DisposeAsync();
        await held.DisposeAsync();
        await (await waiting.WaitAsync(s_limit)).DisposeAsync();
        await using Leadership next = await campaign.WaitAsync(s_limit);
        Assert.True(await nextLeader.WaitAsync(s_limit));
        Assert.Equal("two", leaders.Current.ValueText);
        await using Leadership late = await second.CampaignAsync("vacant", "three");
        Assert.True(await anyLeader.WaitAsync(s_limit));
        Assert.Equal("three", none.Current.ValueText);
    }
}
