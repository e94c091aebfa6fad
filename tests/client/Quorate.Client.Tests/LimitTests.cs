using Grpc.Core;
using Microsoft.Extensions.Time.Testing;

namespace Quorate.Client.Tests;

public sealed class LimitTests : MemberTests
{
    /// <summary>Also checks that the client can set, read and delete the quotas.</summary>
    [Fact]
    public async Task A_put_fails_with_a_non_transient_error_if_it_exceeds_the_quota_of_a_key_prefix()
    {
        await Etcd.SetLimitAsync(LimitKind.Keys, "/a/", 1);
        await Etcd.SetLimitAsync(LimitKind.Bytes, "/a/", 1000);
        await Etcd.PutAsync("/a/1", "v");
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => Etcd.PutAsync("/a/2", "v"));
        Assert.Equal((EtcdErrorKind.LimitExceeded, StatusCode.ResourceExhausted, false, false),
            (error.Kind, error.Code, error.IsTransient, error.MayHaveHappened));
        Assert.Equal([new LimitInfo(LimitKind.Bytes, "/a/", 1000, 69, 0), new LimitInfo(LimitKind.Keys, "/a/", 1, 1, 1)],
            await Etcd.ListLimitsAsync());

        Assert.True(await Etcd.DeleteLimitAsync(LimitKind.Keys, "/a/"));
        Assert.False(await Etcd.DeleteLimitAsync(LimitKind.Keys, "/a/"));
        Assert.Null(await Etcd.GetLimitAsync(LimitKind.Keys, "/a/"));
        Assert.Equal(1000, (await Etcd.GetLimitAsync(LimitKind.Bytes, "/a/"))!.Max);
        await Etcd.PutAsync("/a/2", "v");
    }

    [Fact]
    public async Task A_watch_fails_without_a_retry_if_it_exceeds_the_watcher_limit_of_its_user()
    {
        await Etcd.AddUserAsync("root", "p");
        await Etcd.GrantRoleAsync("root", "root");
        await Etcd.SetLimitAsync(LimitKind.Watchers, "root", 0);
        await Etcd.EnableAuthAsync();
        await using var root = new EtcdClient(Etcd.Options with { User = "root", Password = "p" });

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(
            async () => await root.WatchAsync(KeyRange.Prefix("k")).GetAsyncEnumerator().MoveNextAsync());
        Assert.Equal((EtcdErrorKind.LimitExceeded, StatusCode.ResourceExhausted), (error.Kind, error.Code));
        Assert.Equal(1, (await root.GetLimitAsync(LimitKind.Watchers, "root"))!.Refusals);
    }

    [Fact]
    public async Task A_cache_a_paged_read_and_a_lock_wait_for_the_limit_of_reads_while_a_plain_read_fails()
    {
        await Etcd.PutAsync("/a/1", new byte[100_000]);
        await Etcd.PutAsync("/a/2", "v");
        await Etcd.AddUserAsync("root", "p");
        await Etcd.GrantRoleAsync("root", "root");
        await Etcd.SetLimitAsync(LimitKind.ReadBytesPerSecond, "root", 1);
        await Etcd.EnableAuthAsync();
        await using var root = new EtcdClient(Etcd.Options with { User = "root", Password = "p" });
        await root.GetAsync("/a/1");
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => root.GetPrefixAsync("/a/"));
        Assert.InRange(error.RetryAfter!.Value.TotalSeconds, 90_000, 110_000);

        Task<EtcdCache> opening = await RefusedAsync(() => root.OpenCacheAsync(KeyRange.Prefix("/a/")));
        Task<int> counting = await RefusedAsync(() => root.ReadAllAsync(KeyRange.Prefix("/a/")).CountAsync().AsTask());

        // The lock /a has to read past the two keys without a lease.
        Task<EtcdLock> locking = await RefusedAsync(() => root.LockAsync("/a"));
        await root.SetLimitAsync(LimitKind.ReadBytesPerSecond, "root", 1_000_000_000);

        await using EtcdCache cache = await opening;
        await using EtcdLock held = await locking;
        Assert.InRange(await counting, 2, 3);
        Assert.InRange(cache.Current.Pairs.Count, 2, 3);

        async Task<Task<T>> RefusedAsync<T>(Func<Task<T>> begin)
        {
            long before = (await root.ListLimitsAsync())[0].Refusals;
            Task<T> call = begin();
            await Eventually.HoldsAsync(async () => (await root.ListLimitsAsync())[0].Refusals > before);
            return call;
        }
    }

    [Fact]
    public async Task A_cache_waits_for_the_time_that_a_limit_names_unless_it_is_optional_and_has_read_nothing()
    {
        await Task.WhenAll(Enumerable.Range(0, 1002).Select(number => Etcd.PutAsync($"/a/{number}", new byte[100])));
        await Etcd.AddUserAsync("root", "p");
        await Etcd.GrantRoleAsync("root", "root");
        await Etcd.SetLimitAsync(LimitKind.ReadBytesPerSecond, "root", 1);
        await Etcd.EnableAuthAsync();
        var time = new FakeTimeProvider();
        await using var root = new EtcdClient(Etcd.Options with { User = "root", Password = "p", TimeProvider = time });
        Task<EtcdCache> large = root.OpenCacheAsync(KeyRange.Prefix("/a/"));
        await Eventually.HoldsAsync(async () => (await root.ListLimitsAsync())[0].Refusals > 0);

        // The second cache of a program finds the room taken by its first one.
        Task<EtcdCache> second = root.OpenCacheAsync(KeyRange.Prefix("/a/1"));
        Task<EtcdCache> late = EtcdCache.OpenAsync(root, KeyRange.Prefix("/a/"), isOptional: true, CancellationToken.None);
        await AdvanceUntilEndAsync(late);
        Assert.Equal(EtcdErrorKind.LimitExceeded, (await Assert.ThrowsAsync<EtcdException>(() => late)).Kind);

        Task later = EtcdCache.OpenAsync(root, KeyRange.Prefix("/a/"), isOptional: true, CancellationToken.None);
        await AdvanceUntilEndAsync(later);
        await Assert.ThrowsAsync<EtcdException>(() => later);

        await root.SetLimitAsync(LimitKind.ReadBytesPerSecond, "root", 1_000_000_000);
        await AdvanceUntilEndAsync(Task.WhenAll(large, second));
        await using EtcdCache small = await second;
        Assert.Equal(113, small.Current.Pairs.Count);
        await using EtcdCache cache = await large;
        Assert.Equal(1002, cache.Current.Pairs.Count);

        Task AdvanceUntilEndAsync(Task opening) => Eventually.HoldsAsync(() =>
        {
            time.Advance(TimeSpan.FromSeconds(2));
            return opening.IsCompleted;
        });
    }

    [Theory]
    [InlineData("try again in 1.25s; user \"a\" is limited to 1 read bytes per second", 1250)]
    [InlineData("user \"a\" is limited to 0 writes per second", null)]
    [InlineData("try again in soons; user \"a\" is limited to 1 read bytes per second", null)]
    [InlineData("prefix \"try again in 1s; \" is limited to 1 keys", null)]
    public void Only_the_error_of_a_rate_above_zero_has_a_time_to_wait(string text, int? milliseconds)
    {
        var error = new EtcdException(StatusCode.ResourceExhausted, $"etcdserver: limit exceeded: {text}");
        Assert.Equal(milliseconds, (int?)error.RetryAfter?.TotalMilliseconds);
    }
}
