using Microsoft.Extensions.Time.Testing;

namespace Quorate.Client.Tests;

/// <summary>Locks and elections, in particular among tasks that share a session.</summary>
public sealed class LockTests : MemberTests
{
    /// <summary>Releasing a lock does not cancel its Lost token.</summary>
    [Fact]
    public async Task The_Lost_token_of_a_lock_acquired_through_an_EtcdSession_is_cancelled_only_when_the_session_ends()
    {
        EtcdSession session = await Etcd.OpenSessionAsync();
        EtcdLock held = await session.LockAsync("build");
        Leadership leader = await session.CampaignAsync("primary", "me");
        CancellationToken[] tokens = [held.Lost, leader.Lost];
        await held.DisposeAsync();
        await leader.DisposeAsync();
        Assert.All([.. tokens, held.Lost, leader.Lost], lost => Assert.False(lost.IsCancellationRequested));
        await session.DisposeAsync();
        Assert.All([held.Lost, leader.Lost], lost => Assert.True(lost.IsCancellationRequested));
    }

    [Fact]
    public async Task Losing_a_lock_does_not_mark_earlier_or_later_locks_of_the_same_session_as_lost()
    {
        await using EtcdSession session = await Etcd.OpenSessionAsync();
        EtcdLock earlier = await session.LockAsync("build");
        CancellationToken keptToken = earlier.Lost;
        await earlier.DisposeAsync();
        EtcdLock broken = await session.LockAsync("build");
        await Etcd.DeleteAsync(broken.Key);
        await Eventually.HoldsAsync(() => broken.Lost.IsCancellationRequested);
        Assert.False(keptToken.IsCancellationRequested);
        await broken.DisposeAsync();
        await using EtcdLock later = await session.LockAsync("build");
        Assert.Equal([false, true, false], new[] { earlier, broken, later }.Select(each => each.IsLost));
        Assert.Equal([false, true, false], new[] { earlier, broken, later }.Select(each => each.Lost.IsCancellationRequested));
    }

    [Fact]
    public async Task Resigning_inside_a_RunAsLeader_callback_cancels_the_Lost_token_only_after_the_callback_ends()
    {
        CancellationToken lost = default;
        await Etcd.RunAsLeaderAsync("primary", "me", async (leadership, term) =>
        {
            lost = leadership.Lost;
            await leadership.DisposeAsync();
            Assert.False(lost.IsCancellationRequested);
            Assert.Null(await Etcd.GetLeaderAsync("primary", term));
        });
        Assert.True(lost.IsCancellationRequested);
    }

    [Theory]
    [InlineData("jobs/data", false)]
    [InlineData("jobs/cleanup/1", true)]
    public async Task Any_older_key_under_the_prefix_of_a_lock_blocks_the_lock_in_etcdctl_compatible_mode(
        string key, bool hasLease)
    {
        await using EtcdSession session = await Etcd.OpenSessionAsync();
        await Etcd.PutAsync(key, "", hasLease ? session.LeaseId : 0);
        var queue = new LockQueue("jobs") { CountsAllKeys = true };
        Assert.Null(await LockQueueEntry.AcquireAsync(session, ownsSession: false, queue, "", LockQueueEntry.NoWait, default));
    }

    [Fact]
    public async Task Tasks_that_share_a_session_hold_a_lock_one_at_a_time()
    {
        const int Tasks = 20;
        await using EtcdSession session = await Etcd.OpenSessionAsync();
        int holders = 0, most = 0;
        var revisions = new List<long>();
        await Task.WhenAll(Enumerable.Range(0, Tasks).Select(async _ =>
        {
            await using EtcdLock held = await session.LockAsync("shared");
            most = Math.Max(most, Interlocked.Increment(ref holders));
            revisions.Add(held.Revision);
            await Etcd.PutAsync("work", "done");
            Interlocked.Decrement(ref holders);
        }));
        Assert.Equal(1, most);
        Assert.Equal(Tasks, revisions.Distinct().Count());
        Assert.Equal(revisions.Order(), revisions);
    }

    [Fact]
    public async Task A_task_cannot_acquire_a_lock_while_another_task_of_the_same_session_holds_it()
    {
        await using EtcdSession session = await Etcd.OpenSessionAsync();
        EtcdLock held = await session.LockAsync("shared");
        Assert.Null(await session.TryLockAsync("shared"));
        await using EtcdLock? elsewhere = await session.TryLockAsync("other");
        Assert.NotNull(elsewhere);
        using var cancellation = new CancellationTokenSource();
        Task<EtcdLock> waiting = session.LockAsync("shared", cancellation.Token);
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        await held.DisposeAsync();
        await held.DisposeAsync();
        await using EtcdLock? next = await session.TryLockAsync("shared");
        Assert.True(next!.Revision > held.Revision);
    }

    [Fact]
    public async Task Tasks_that_share_a_session_win_an_election_one_at_a_time()
    {
        await using EtcdSession session = await Etcd.OpenSessionAsync();
        Leadership first = await session.CampaignAsync("primary", "one");
        Task<Leadership> campaign = session.CampaignAsync("primary", "two");
        Assert.Equal("one", (await Etcd.GetLeaderAsync("primary"))!.ValueText);
        Assert.False(campaign.IsCompleted);
        await first.DisposeAsync();
        await using Leadership second = await campaign.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.Equal("two", (await Etcd.GetLeaderAsync("primary"))!.ValueText);
    }

    [Fact]
    public async Task Unrelated_keys_under_the_prefix_of_a_lock_do_not_affect_who_can_acquire_the_lock()
    {
        await using EtcdSession session = await Etcd.OpenSessionAsync();
        await Etcd.PutAsync("jobs/17", "data");
        await using Leadership nested = await session.CampaignAsync("jobs/cleanup", "nested");
        await using EtcdLock? held = await session.TryLockAsync("jobs");
        Assert.NotNull(held);
        for (int number = 0; number < 20; number++)
        {
            await Etcd.PutAsync($"jobs/data/{number}", "data", session.LeaseId);
        }

        Assert.Null(await Etcd.TryLockAsync("jobs"));
    }

    [Fact]
    public async Task An_election_ignores_the_leader_of_another_election_nested_under_its_key_prefix()
    {
        await using EtcdSession session = await Etcd.OpenSessionAsync();
        await using Leadership earlier = await session.CampaignAsync("jobs/earlier", "nested");
        Assert.Null(await Etcd.GetLeaderAsync("jobs"));
        await using IAsyncEnumerator<EtcdPair> observed = Etcd.ObserveLeaderAsync("jobs").GetAsyncEnumerator();
        ValueTask<bool> next = observed.MoveNextAsync();
        await using Leadership later = await session.CampaignAsync("jobs/later", "nested");
        await using Leadership leader = await session.CampaignAsync("jobs", "own");
        Assert.True(await next);
        Assert.Equal(("own", "own"), (observed.Current.ValueText, (await Etcd.GetLeaderAsync("jobs"))!.ValueText));
    }

    [Fact]
    public async Task EtcdClient_LockAsync_and_the_Lock_RPC_of_the_server_exclude_each_other()
    {
        var request = new Protocol.Locks.LockRequest { Name = Google.Protobuf.ByteString.CopyFromUtf8("deploy") };
        EtcdLock held = await Etcd.LockAsync("deploy");
        Task<Protocol.Locks.LockResponse> waiting = Etcd.CallAsync((calls, options) =>
            new Protocol.Locks.Lock.LockClient(calls).LockAsync(request, options), isRead: false);
        await Eventually.HoldsAsync(async () => await Etcd.CountAsync(KeyRange.Prefix("deploy/")) == 2);
        Assert.False(waiting.IsCompleted);
        await held.DisposeAsync();
        await waiting;
        Assert.Null(await Etcd.TryLockAsync("deploy"));
    }

    [Fact]
    public async Task Waiting_for_a_lock_fails_when_the_session_is_disposed()
    {
        EtcdSession session = await Etcd.OpenSessionAsync();
        await session.LockAsync("shared");
        Task<EtcdLock> waiting = session.LockAsync("shared");
        await session.DisposeAsync();
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => waiting);
        Assert.Equal("mutex: session is expired", error.Message);
        Assert.False(session.IsLost);
    }

    [Fact]
    public async Task Releasing_a_lock_acquired_with_EtcdClient_LockAsync_revokes_its_lease()
    {
        EtcdLock held = await Etcd.LockAsync("build", TimeSpan.FromSeconds(30));
        Assert.Null(await Etcd.TryLockAsync("build"));
        Assert.False(held.Lost.IsCancellationRequested);
        await held.DisposeAsync();
        Assert.True(held.Lost.IsCancellationRequested);
        await using EtcdLock? next = await Etcd.TryLockAsync("build");
        Assert.True(next!.Revision > held.Revision);
        Assert.Single(await Etcd.ListLeasesAsync());
    }

    /// <summary>
    /// The client releases a lock while it is disconnected. The session's lease is still alive when the client reconnects, so the
    /// lock becomes free only if the client retries deleting the lock key.
    /// </summary>
    [Fact]
    public async Task A_lock_released_while_its_client_is_disconnected_becomes_free_after_the_client_reconnects()
    {
        await using var relay = new Relay(Server.Endpoint);
        await using var relayed = new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint] });
        await using EtcdSession session = await relayed.OpenSessionAsync();
        EtcdLock held = await session.LockAsync("shared");
        relay.Cut();
        await held.DisposeAsync();
        relay.Reconnect();
        await using EtcdSession other = await Etcd.OpenSessionAsync();
        await using EtcdLock next = await other.LockAsync("shared").WaitAsync(TimeSpan.FromSeconds(60));
        Assert.False(session.Lost.IsCancellationRequested);
    }

    /// <summary>
    /// The client is disconnected until its session times out. Only the client's clock is advanced, so on the server the lease
    /// still has an hour left. The lock therefore becomes free only if the client revokes the lease after reconnecting.
    /// </summary>
    [Fact]
    public async Task The_client_releases_the_locks_of_a_timed_out_session_after_it_reconnects()
    {
        var time = new FakeTimeProvider();
        TimeSpan ttl = TimeSpan.FromHours(1);
        await using var relay = new Relay(Server.Endpoint);

        // Disposing the session waits out the call timeout in real time, but only a few seconds if there is none.
        await using var relayed =
            new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint], TimeProvider = time, CallTimeout = null });
        EtcdSession session = await relayed.OpenSessionAsync(ttl);
        await session.LockAsync("shared");
        relay.Cut();
        time.Advance(ttl);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.Delay(Timeout.Infinite, session.Lost));
        Task disposing = session.DisposeAsync().AsTask();
        for (int hour = 0; hour < 5 || !disposing.IsCompleted; hour++)
        {
            time.Advance(ttl);
            await Task.Delay(1);
        }

        relay.Reconnect();
        Task<EtcdLock> waiting = Etcd.LockAsync("shared");
        await Eventually.HoldsAsync(() =>
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return waiting.IsCompleted;
        });

        await (await waiting).DisposeAsync();
    }

    /// <summary>
    /// A session that waits for a lock watches the key of the previous session in the queue. After a reconnect, the revision from
    /// which that watch resumes may have been compacted.
    /// </summary>
    [Fact]
    public async Task Waiting_for_a_lock_survives_a_compaction_and_a_lost_connection()
    {
        await using var relay = new Relay(Server.Endpoint);
        await using var relayed = new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint] });
        await using EtcdSession first = await Etcd.OpenSessionAsync(), second = await relayed.OpenSessionAsync();
        EtcdLock held = await first.LockAsync("build");
        Task<EtcdLock> waiting = second.LockAsync("build");

        // Wait until both the holder and the waiter have a watch. Checking for the waiter's key is not enough, because the key
        // exists before the waiter gets the response to its put.
        await Eventually.HoldsAsync(() => Server.WatcherCount >= 2);
        relay.Cut();
        await Etcd.PutAsync("other", "1");
        await Etcd.CompactAsync(await Etcd.PutAsync("other", "2"));
        relay.Reconnect();
        await held.DisposeAsync();
        await (await waiting.WaitAsync(TimeSpan.FromSeconds(60))).DisposeAsync();
    }
}
