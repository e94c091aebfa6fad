using Grpc.Core;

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
}
