namespace Quorate.Client.Tests;

public sealed class CacheTests : MemberTests
{
    [Fact]
    public async Task A_cache_loads_its_keys_in_smaller_pages_if_a_range_response_exceeds_MaxReceiveBytes()
    {
        for (int key = 0; key < 10; key++)
        {
            await Etcd.PutAsync($"large/{key}", new string('x', 1000));
        }

        await using var client = new EtcdClient(Etcd.Options with { MaxReceiveBytes = 2500 });
        await using EtcdCache cache = await client.OpenCacheAsync(KeyRange.Prefix("large/"));
        Assert.Equal(10, cache.Current.Pairs.Count);
        await Etcd.PutAsync("large/one", new string('x', 3000));
        await Assert.ThrowsAsync<EtcdException>(() => client.OpenCacheAsync(KeyRange.Prefix("large/")));
    }

    [Fact]
    public async Task A_cache_applies_changes_without_altering_an_earlier_CacheView()
    {
        await Etcd.PutAsync("c/1", "one");
        await Etcd.PutAsync("c/2", "two");
        await Etcd.PutAsync("d", "other");
        await using EtcdCache cache = await Etcd.OpenCacheAsync(KeyRange.Prefix("c/"));
        CacheView first = cache.Current;
        Assert.Equal(["c/1=one", "c/2=two"], Text(first));
        await Etcd.DeleteAsync("c/1");
        await Etcd.PutAsync("c/0", "zero");
        long last = await Etcd.PutAsync("c/2", "deux");
        CacheView then = await cache.AtLeastAsync(last);
        Assert.Equal(["c/0=zero", "c/2=deux"], Text(then));
        Assert.Equal("deux", then.Get("c/2")?.ValueText);
        Assert.Null(then.Get("c/1"));
        Assert.Equal(["c/1=one", "c/2=two"], Text(first));
    }

    /// <summary>
    /// A put outside the cached range sends no event, so the cache learns the revision only from a progress notification.
    /// </summary>
    [Fact]
    public async Task A_cache_advances_its_revision_when_a_key_outside_the_cached_range_changes()
    {
        await using EtcdCache cache = await Etcd.OpenCacheAsync(KeyRange.Prefix("c/"));
        long other = await Etcd.PutAsync("d", "1");
        Assert.True((await cache.AtLeastAsync(other)).Revision >= other);
        await Etcd.PutAsync("c/1", "one");
        Assert.Equal(["c/1=one"], Text(await cache.LatestAsync()));
    }

    [Fact]
    public async Task An_EtcdCache_reloads_its_keys_if_the_events_that_it_missed_were_compacted()
    {
        await using var relay = new Relay(Server.Endpoint);
        await using var relayed = new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint] });
        for (int number = 0; number < 5; number++)
        {
            await Etcd.PutAsync($"c/{number}", "old");
        }

        await using EtcdCache cache = await relayed.OpenCacheAsync(KeyRange.Prefix("c/"));
        relay.Cut();
        await Etcd.DeleteAsync("c/1");
        long last = await Etcd.PutAsync("c/2", "new");
        await Etcd.CompactAsync(last);
        relay.Reconnect();
        Assert.Equal(["c/0=old", "c/2=new", "c/3=old", "c/4=old"], Text(await cache.AtLeastAsync(last)));
        last = await Etcd.PutAsync("c/5", "newer");
        Assert.Equal("newer", (await cache.AtLeastAsync(last)).Get("c/5")?.ValueText);
    }

    [Fact]
    public async Task ViewsAsync_yields_a_new_CacheView_after_a_cached_key_changes()
    {
        await using EtcdCache cache = await Etcd.OpenCacheAsync(KeyRange.Prefix("c/"));
        await using IAsyncEnumerator<CacheView> views = cache.ViewsAsync().GetAsyncEnumerator();
        Assert.True(await views.MoveNextAsync());
        Assert.Empty(views.Current.Pairs);
        ValueTask<bool> next = views.MoveNextAsync();
        await Etcd.PutAsync("other", "1");
        await Etcd.PutAsync("c/1", "one");
        Assert.True(await next);
        Assert.Equal(["c/1=one"], Text(views.Current));
    }

    [Fact]
    public async Task CacheView_GetPrefix_returns_the_keys_with_the_given_prefix_in_sorted_order()
    {
        foreach (string key in (string[])["a", "a/1", "a/2", "a0", "b"])
        {
            await Etcd.PutAsync(key, "");
        }

        await using EtcdCache cache = await Etcd.OpenCacheAsync(KeyRange.All);
        Assert.Equal(["a/1", "a/2"], cache.Current.GetPrefix("a/").Select(pair => pair.KeyText));
        Assert.Equal(5, cache.Current.GetPrefix("").Count());
        Assert.Empty(cache.Current.GetPrefix("c"));
    }

    private static string[] Text(CacheView view) => [.. view.Pairs.Select(pair => $"{pair.KeyText}={pair.ValueText}")];
}
