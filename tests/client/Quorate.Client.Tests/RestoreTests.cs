using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>
/// A restored cluster has the same id as before, but different data and revisions. To imitate a restore, the tests connect the
/// client through a proxy, and then point the proxy at another server.
/// </summary>
public sealed class RestoreTests : MemberTests
{
    private const int Writes = 5;

    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan s_ttl = TimeSpan.FromHours(1);

    /// <summary>
    /// The three test cases make the restored cluster's revision lower than, equal to, and higher than the revision that the
    /// client's EtcdCache had before the restore.
    /// </summary>
    [Theory]
    [InlineData(1)]
    [InlineData(Writes)]
    [InlineData(Writes + 3)]
    public async Task An_EtcdCache_holds_only_the_keys_of_the_restored_cluster_after_a_restore(int laterWrites)
    {
        await PutAsync(Etcd, "c/before", Writes);
        await using var relay = new Relay(Server.Endpoint);
        await using var client = new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint] });
        await using EtcdCache cache = await client.OpenCacheAsync(KeyRange.Prefix("c/"));
        await cache.AtLeastAsync(await Etcd.PutAsync("other", ""));
        await using TestMember restored = await RestoreAsync(relay, etcd => PutAsync(etcd, "c/after", laterWrites + 1));
        await Eventually.HoldsAsync(() => cache.Current.Get("c/after") is not null);
        Assert.Equal(["c/after"], (await cache.LatestAsync()).Pairs.Select(pair => pair.KeyText));
        long written = await client.PutAsync("c/own", "");
        Assert.NotNull((await cache.AtLeastAsync(written)).Get("c/own"));
    }

    [Fact]
    public async Task A_watch_fails_with_a_compaction_error_when_a_restore_lowers_the_revision()
    {
        await PutAsync(Etcd, "c/k", Writes);
        await using var relay = new Relay(Server.Endpoint);
        await using var client = new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint] });
        await using EtcdWatch watch = await client.StartWatchAsync(KeyRange.Prefix("c/"));
        await using TestMember restored = await RestoreAsync(relay, etcd => etcd.PutAsync("c/k", "restored"));
        await AssertCompactedAsync(watch);
    }

    /// <summary>
    /// The restored cluster has a higher revision than the original, so the revision alone does not reveal the restore.
    /// </summary>
    [Fact]
    public async Task A_watch_fails_with_a_compaction_error_when_a_restore_reverts_the_watched_key()
    {
        await PutAsync(Etcd, "k", Writes);
        await using var relay = new Relay(Server.Endpoint);
        await using var client = new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint] });
        await using EtcdWatch watch = await client.StartWatchAsync("k");
        await using TestMember restored = await RestoreAsync(relay, async etcd =>
        {
            await etcd.PutAsync("k", "older");
            await etcd.CompactAsync(await PutAsync(etcd, "other", 2 * Writes));
        });
        await AssertCompactedAsync(watch);
    }

    [Fact]
    public async Task A_client_with_the_NeverReadsBackwards_option_accepts_lower_revisions_after_a_cluster_restore()
    {
        await using var relay = new Relay(Server.Endpoint);
        await using var client = new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint], NeverReadsBackwards = true });
        await PutAsync(client, "k", Writes);
        await using TestMember restored = await RestoreAsync(relay, etcd => etcd.PutAsync("k", "restored"));
        Assert.Equal("restored", (await client.RangeAsync("k", new RangeOptions { IsSerializable = true })).Pairs[0].ValueText);
    }

    [Fact]
    public async Task A_linearizable_cache_read_stops_waiting_for_a_revision_that_was_lost_in_a_cluster_restore()
    {
        await using HoldingProxy proxy = await HoldingProxy.StartAsync(Etcd);
        proxy.SilencesWatches = true;
        await using var relay = new Relay(proxy.Endpoint);
        await using var client = new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint] });
        await using EtcdCache cache = await client.OpenCacheAsync(KeyRange.Prefix("c/"));
        await proxy.HasWatch.Task.WaitAsync(s_limit);
        long last = await PutAsync(Etcd, "c/k", Writes);
        Task<CacheView> latest = cache.LatestAsync();
        await Eventually.HoldsAsync(() => client.Connection.SeenRevision == last);
        await using TestMember restored = await RestoreAsync(relay, etcd => etcd.PutAsync("c/k", "restored"));
        Assert.Equal("restored", (await latest.WaitAsync(s_limit)).Get("c/k")?.ValueText);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_released_lock_can_be_acquired_again_even_if_a_restore_brings_back_its_old_key(
        bool isSameSession)
    {
        await using var relay = new Relay(Server.Endpoint);
        await using var client = new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint] });
        EtcdSession session = await client.OpenSessionAsync(s_ttl);
        EtcdLock first = await session.LockAsync("build");
        await first.DisposeAsync();
        await using TestMember restored = await RestoreAsync(relay, async etcd =>
        {
            await etcd.GrantLeaseAsync(s_ttl, session.LeaseId);
            await etcd.PutAsync(first.Key, "", session.LeaseId);
            await PutAsync(etcd, "other", Writes);
        });
        await using (session)
        {
            await client.GetAsync("waits for a new connection");
            await using EtcdLock next = await (isSameSession ? session.LockAsync("build") : client.LockAsync("build"))
                .WaitAsync(s_limit);
            Assert.True(next.Revision > first.Revision);
        }
    }

    [Fact]
    public async Task A_service_registration_rewrites_its_key_when_a_restore_brings_back_an_older_value()
    {
        await using var relay = new Relay(Server.Endpoint);
        await using var client = new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint] });
        EtcdRegistration registration = await client.RegisterAsync("me", "old", s_ttl);
        await registration.UpdateAsync("new");
        long lease = (await Etcd.GetAsync("me"))!.Lease;
        await using TestMember restored = await RestoreAsync(relay, async etcd =>
        {
            await etcd.GrantLeaseAsync(s_ttl, lease);
            await etcd.PutAsync("me", "old", lease);
        });
        await using (registration)
        {
            await Eventually.HoldsAsync(async () => (await client.GetAsync("me"))?.ValueText == "new");
        }
    }

    [Fact]
    public async Task A_failed_update_does_not_hide_that_a_restore_has_brought_back_an_older_value()
    {
        int transactions = 0;
        var failsFourth = new CallObserver((method, _) =>
        {
            if (method == "Txn" && ++transactions == 4)
            {
                throw EtcdErrors.NoSpace;
            }
        });
        await using var relay = new Relay(Server.Endpoint);
        await using var client = new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint], Interceptors = [failsFourth] });
        var key = new LeasedKey(await client.OpenSessionAsync(s_ttl), "me");
        await UpdateAsync("old");
        await UpdateAsync("new");
        await using TestMember restored = await RestoreAsync(relay, async etcd =>
            await etcd.PutAsync("me", "old", (await etcd.GrantLeaseAsync(s_ttl, key.Session.LeaseId)).Id));
        await client.GetAsync("waits for a new connection");

        // Its first transaction finds the old value, and its second fails.
        await Assert.ThrowsAsync<EtcdException>(() => UpdateAsync("newer"));
        await key.WaitUntilAsync(_ => false, default).WaitAsync(s_limit);

        Task UpdateAsync(string value) => key.PutAsync(value, _ => true, read: null, default).AsTask();
    }

    private static async Task<TestMember> RestoreAsync(Relay relay, Func<EtcdClient, Task> fill)
    {
        relay.Cut();
        TestMember restored = await TestMember.StartAsync();
        await using EtcdClient etcd = restored.Connect();
        await fill(etcd);
        relay.Reconnect(restored.Endpoint);
        return restored;
    }

    private static async Task<long> PutAsync(EtcdClient etcd, string key, int times)
    {
        long revision = 0;
        for (int time = 0; time < times; time++)
        {
            revision = await etcd.PutAsync(key, "");
        }

        return revision;
    }

    private static async Task AssertCompactedAsync(EtcdWatch watch)
    {
        using var limit = new CancellationTokenSource(s_limit);
        await using IAsyncEnumerator<WatchBatch> batches = watch.GetAsyncEnumerator(limit.Token);
        await Assert.ThrowsAsync<EtcdCompactedException>(async () => await batches.MoveNextAsync());
    }
}
