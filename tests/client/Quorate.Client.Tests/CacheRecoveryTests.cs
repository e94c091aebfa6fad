namespace Quorate.Client.Tests;

public sealed class CacheRecoveryTests : MemberTests
{
    private static readonly KeyRange s_range = KeyRange.Prefix("c/");

    [Fact]
    public async Task A_cache_that_is_refused_for_a_limit_says_so_and_follows_once_there_is_room()
    {
        await using EtcdClient app = await EnableAuthAsync();
        EtcdWatch occupant = await app.StartWatchAsync("c/1");
        await using EtcdCache cache = await app.OpenCacheAsync(s_range);
        Task<CacheView> changed = cache.ViewsAsync().FirstAsync(view => view.Pairs.Count == 1).AsTask();
        await Eventually.HoldsAsync(() => !cache.IsCurrent);
        long written = await app.PutAsync("c/1", "");
        Assert.Equal(EtcdErrorKind.LimitExceeded, (await Assert.ThrowsAsync<EtcdException>(() => cache.LatestAsync())).Kind);

        await occupant.DisposeAsync();
        Assert.Equal(written, (await changed).Revision);
        await Eventually.HoldsAsync(() => cache.IsCurrent);
    }

    [Fact]
    public async Task A_cache_follows_again_when_a_revoked_permission_is_granted_again()
    {
        await using EtcdClient app = await EnableAuthAsync();
        await using var root = new EtcdClient(app.Options with { User = "root" });
        EtcdCache cache = await app.OpenCacheAsync(s_range);
        await root.RevokeRoleAsync("app", "app");
        await Assert.ThrowsAsync<EtcdException>(async () => await cache.ViewsAsync().CountAsync());
        Assert.False(cache.IsCurrent);

        await root.PutAsync("c/1", "");
        await root.GrantRoleAsync("app", "app");
        await Eventually.HoldsAsync(() => cache.IsCurrent);
        Assert.Single(cache.Current.Pairs);
        await cache.DisposeAsync();
        Assert.False(cache.IsCurrent);
    }

    [Fact]
    public async Task A_cache_outlasts_a_revision_that_exceeds_MaxReceiveBytes()
    {
        await using var client = new EtcdClient(Etcd.Options with { MaxReceiveBytes = 1500 });
        await using EtcdCache cache = await client.OpenCacheAsync(s_range);
        await Etcd.CommitAsync(new EtcdTransaction()
            .Then(Operation.Put("c/1", new byte[1000]), Operation.Put("c/2", new byte[1000])));
        Assert.Equal(2, (await cache.LatestAsync()).Pairs.Count);
        Assert.Equal(3, (await cache.AtLeastAsync(await Etcd.PutAsync("c/3", ""))).Pairs.Count);
    }

    [Fact]
    public async Task After_an_oversized_revision_only_its_own_cache_keeps_a_separate_stream()
    {
        await using var client = new EtcdClient(Etcd.Options with { MaxReceiveBytes = 1500 });
        EtcdCache[] caches =
            await Task.WhenAll(Enumerable.Range(0, 4).Select(number => client.OpenCacheAsync(KeyRange.Prefix($"{number}/"))));
        await Eventually.HoldsAsync(() => Server.WatcherCount == caches.Length);

        await Etcd.CommitAsync(new EtcdTransaction()
            .Then(Operation.Put("0/1", new byte[1000]), Operation.Put("0/2", new byte[1000])));
        await Task.WhenAll(caches.Select(cache => cache.LatestAsync()));

        await Eventually.HoldsAsync(() => (Server.WatcherCount, Server.WatchStreamCount) == (caches.Length, 2));
        await Task.WhenAll(caches.Select(cache => cache.DisposeAsync().AsTask()));
    }

    /// <summary>Returns a client whose user may have one watch.</summary>
    private async Task<EtcdClient> EnableAuthAsync()
    {
        foreach (string name in (string[])["root", "app"])
        {
            await Etcd.AddUserAsync(name, "secret");
            await Etcd.AddRoleAsync(name);
            await Etcd.GrantRoleAsync(name, name);
        }

        await Etcd.GrantPermissionAsync("app", s_range, true, true);
        await Etcd.SetLimitAsync(LimitKind.Watchers, "app", 1);
        await Etcd.EnableAuthAsync();
        return new EtcdClient(Etcd.Options with { User = "app", Password = "secret" });
    }
}
