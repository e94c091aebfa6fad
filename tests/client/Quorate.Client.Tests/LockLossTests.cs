using System.Threading.Channels;
using Microsoft.Extensions.Time.Testing;

namespace Quorate.Client.Tests;

/// <summary>Tests how lock holders learn that their key was deleted or their lease may expire, and how they recover.</summary>
public sealed class LockLossTests : MemberTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The TTL is so long that no lease is renewed during a test. A holder can therefore notice a loss only by watching its key.
    /// </summary>
    private static readonly TimeSpan s_ttl = TimeSpan.FromHours(1);

    [Theory]
    [InlineData("delete")]
    [InlineData("revoke")]
    [InlineData("detach")]
    public async Task A_lock_holder_is_notified_when_an_operator_removes_the_lock(string how)
    {
        await using EtcdSession session = await Etcd.OpenSessionAsync(s_ttl);
        await using EtcdLock held = await session.LockAsync("build");
        Task<EtcdLock> waiting = Etcd.LockAsync("build", s_ttl);
        await Eventually.HoldsAsync(async () => await Etcd.CountAsync(KeyRange.Prefix("build/")) == 2);
        await (how switch
        {
            "delete" => Etcd.DeleteAsync(held.Key),
            "revoke" => Etcd.RevokeLeaseAsync(session.LeaseId),
            _ => Etcd.PutAsync(held.Key, "without a lease"),
        });
        await CancelledAsync(held.Lost);
        Assert.True(held.IsLost);
        await using EtcdLock next = await waiting.WaitAsync(s_limit);
        Assert.False(next.Lost.IsCancellationRequested);
    }

    /// <summary>
    /// Restoring a backup can bring back the key of a released lock. If the former holder is connected through a proxy, it may
    /// not notice the restore. It then keeps renewing the key's lease, so the key would never expire.
    /// </summary>
    [Fact]
    public async Task A_session_deletes_the_key_of_a_released_lock_again_if_the_key_reappears()
    {
        var time = new FakeTimeProvider();
        await using var client = new EtcdClient(Etcd.Options with { TimeProvider = time });
        await using EtcdSession session = await client.OpenSessionAsync(TimeSpan.FromDays(10));
        EtcdLock held = await session.LockAsync("build");
        await held.DisposeAsync();
        await Etcd.PutAsync(held.Key, "", session.LeaseId);
        await Eventually.HoldsAsync(async () =>
        {
            time.Advance(TimeSpan.FromSeconds(20));
            return await Etcd.GetAsync(held.Key) is null;
        });
        Assert.False(session.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task LockAsync_throws_if_the_lock_key_of_the_waiting_session_is_deleted()
    {
        await using EtcdLock held = await Etcd.LockAsync("build", s_ttl);
        await using EtcdSession session = await Etcd.OpenSessionAsync(s_ttl);
        Task<EtcdLock> waiting = session.LockAsync("build");
        await Eventually.HoldsAsync(async () => await Etcd.CountAsync(KeyRange.Prefix("build/")) == 2);
        await Etcd.DeleteAsync($"build/{session.LeaseId:x}");
        await Assert.ThrowsAsync<EtcdException>(() => waiting.WaitAsync(s_limit));
    }

    [Fact]
    public async Task A_lock_holder_notices_the_deletion_of_its_key_even_if_its_watch_hangs()
    {
        var time = new FakeTimeProvider();
        await using HoldingProxy proxy = await HoldingProxy.StartAsync(Etcd);
        proxy.SilencesWatches = true;
        await using EtcdClient client = proxy.Connect(time);
        await using EtcdSession session = await client.OpenSessionAsync(s_ttl);
        await using EtcdLock held = await session.LockAsync("build");
        CancellationToken lost = held.Lost;
        await proxy.HasWatch.Task.WaitAsync(s_limit);
        await Etcd.DeleteAsync(held.Key);
        for (int half = 0; half < 2; half++)
        {
            time.Advance(s_ttl / 2);
            await Eventually.HoldsAsync(() =>
            {
                time.Advance(TimeSpan.FromMilliseconds(50));
                return client.Connection.Leases.UntilRenewal > TimeSpan.Zero;
            });
        }

        await CancelledAsync(lost);
        Assert.False(session.IsLost);
    }

    [Fact]
    public async Task A_disconnected_client_reports_its_lock_as_lost_after_four_fifths_of_the_lease_TTL()
    {
        var time = new FakeTimeProvider();
        await using var relay = new Relay(Server.Endpoint);
        await using var relayed = new EtcdClient(Etcd.Options with { Endpoints = [relay.Endpoint], TimeProvider = time });
        EtcdSession session = await relayed.OpenSessionAsync(TimeSpan.FromSeconds(100));
        EtcdLock held = await session.LockAsync("build");
        Leadership leader = await session.CampaignAsync("primary", "me");
        relay.Cut();
        time.Advance(TimeSpan.FromSeconds(79));
        Assert.False(held.Lost.IsCancellationRequested);
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.All([session.Lost, held.Lost, leader.Lost], lost => Assert.True(lost.IsCancellationRequested));
        Assert.True(session.IsLost && held.IsLost && leader.IsLost);
    }

    [Fact]
    public async Task Disposing_a_session_releases_its_locks_even_if_callbacks_on_the_Lost_token_throw_or_block()
    {
        using var log = new RecordingLogs();
        await using var client = new EtcdClient(Etcd.Options with { LoggerFactory = log });
        EtcdSession session = await client.OpenSessionAsync(s_ttl);
        EtcdLock held = await session.LockAsync("build");
        var mayReturn = new TaskCompletionSource();
        session.Lost.Register(() => throw new InvalidOperationException());
        session.Lost.Register(() => mayReturn.Task.Wait(s_limit * 2));
        await session.DisposeAsync().AsTask().WaitAsync(s_limit);
        Assert.True(held.Lost.IsCancellationRequested);
        Assert.False(held.IsLost);
        Assert.Empty(await Etcd.ListLeasesAsync());
        mayReturn.SetResult();
        await Eventually.HoldsAsync(() => log.Lines.Any(line => line.StartsWith("Error: A callback", StringComparison.Ordinal)));
    }

    /// <summary>Covers both the leader and a waiting candidate.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Election_candidates_campaign_again_when_their_keys_are_removed(bool revokes)
    {
        Channel<CancellationToken> terms = Channel.CreateUnbounded<CancellationToken>();
        using var stop = new CancellationTokenSource();
        Task[] candidates = [.. Enumerable.Range(0, 2).Select(_ => Etcd.RunAsLeaderAsync("jobs", "me", (_, term) =>
        {
            terms.Writer.TryWrite(term);
            return Task.Delay(Timeout.Infinite, term);
        }, s_ttl, stop.Token))];
        CancellationToken first = await terms.Reader.ReadAsync().AsTask().WaitAsync(s_limit);
        await Eventually.HoldsAsync(async () => await Etcd.CountAsync(KeyRange.Prefix("jobs/")) == 2);
        foreach (EtcdPair pair in (await Etcd.GetPrefixAsync("jobs/")).OrderByDescending(pair => pair.CreateRevision))
        {
            await (revokes ? Etcd.RevokeLeaseAsync(pair.Lease) : Etcd.DeleteAsync(pair.KeyText));
        }

        await CancelledAsync(first);
        await terms.Reader.ReadAsync().AsTask().WaitAsync(s_limit);
        await Eventually.HoldsAsync(async () => await Etcd.CountAsync(KeyRange.Prefix("jobs/")) == 2);
        await stop.CancelAsync();
        foreach (Task candidate in candidates)
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => candidate);
        }
    }

    [Fact]
    public async Task An_election_candidate_keeps_campaigning_through_a_NOSPACE_alarm()
    {
        using var log = new RecordingLogs();
        await using var client = new EtcdClient(Etcd.Options with { LoggerFactory = log });
        var alarm = new Protocol.AlarmRequest
        {
            Action = Protocol.AlarmRequest.Types.AlarmAction.Activate,
            Alarm = Protocol.AlarmType.Nospace,
            MemberID = 1,
        };
        await SendAsync(alarm);
        Task leading = client.RunAsLeaderAsync("jobs", "me", (_, _) => Task.CompletedTask);
        await Eventually.HoldsAsync(() => leading.IsCompleted || !log.Lines.IsEmpty);
        alarm.Action = Protocol.AlarmRequest.Types.AlarmAction.Deactivate;
        await SendAsync(alarm);
        await leading.WaitAsync(s_limit);
        Assert.Contains("database space exceeded", log.Lines.First());

        Task SendAsync(Protocol.AlarmRequest request) => Etcd.CallAsync((calls, options) =>
            new Protocol.Maintenance.MaintenanceClient(calls).AlarmAsync(request, options), isRead: false);
    }

    /// <summary>Also checks that a user without any permission on the keys of an election cannot campaign.</summary>
    [Fact]
    public async Task RegisterAsync_needs_only_write_permission_on_the_key_that_it_registers()
    {
        await Etcd.AddUserAsync("root", "secret");
        await Etcd.AddRoleAsync("root");
        await Etcd.GrantRoleAsync("root", "root");
        await Etcd.AddUserAsync("app", "secret");
        await Etcd.AddRoleAsync("writer");
        await Etcd.GrantPermissionAsync("writer", KeyRange.Prefix("service/"), mayRead: false, mayWrite: true);
        await Etcd.GrantRoleAsync("app", "writer");
        await Etcd.EnableAuthAsync();
        await using var root = new EtcdClient(Etcd.Options with { User = "root", Password = "secret" });
        await using var app = new EtcdClient(Etcd.Options with { User = "app", Password = "secret" });
        await using EtcdRegistration registration = await app.RegisterAsync("service/me", "one");
        await registration.UpdateAsync("two");
        Assert.Equal("two", (await root.GetAsync("service/me"))!.ValueText);
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() =>
            app.RunAsLeaderAsync("jobs", "me", (_, _) => Task.CompletedTask).WaitAsync(s_limit));
        Assert.Equal(EtcdErrorKind.PermissionDenied, error.Kind);
    }

    [Fact]
    public async Task An_EtcdRegistration_recreates_its_key_when_the_key_is_deleted()
    {
        await using EtcdRegistration registration = await Etcd.RegisterAsync("service/me", "one", s_ttl);
        await registration.UpdateAsync("two");
        await Etcd.DeleteAsync("service/me");
        await Eventually.HoldsAsync(async () => (await Etcd.GetAsync("service/me"))?.ValueText == "two");
        await Eventually.HoldsAsync(async () => (await Etcd.ListLeasesAsync()).Count == 1);
    }

    [Fact]
    public async Task An_EtcdRegistration_delays_recreating_its_key_if_the_key_is_deleted_repeatedly()
    {
        var time = new FakeTimeProvider();
        using var log = new RecordingLogs();
        await using var client = new EtcdClient(Etcd.Options with { TimeProvider = time, LoggerFactory = log });
        await using EtcdRegistration registration = await client.RegisterAsync("me", "one", s_ttl);
        await Etcd.DeleteAsync("me");
        await Eventually.HoldsAsync(() => !log.Lines.IsEmpty);
        await Etcd.DeleteAsync("me");

        // Without a back-off, the client would recreate the key "me" at once. This loop only lets enough real time pass to
        // reveal such a bug.
        for (int round = 0; round < 5; round++)
        {
            await using EtcdRegistration other = await Etcd.RegisterAsync("other", "", s_ttl);
            await Etcd.DeleteAsync("other");
            await Eventually.HoldsAsync(async () => await Etcd.GetAsync("other") is not null);
        }

        Assert.Null(await Etcd.GetAsync("me"));
        await Eventually.HoldsAsync(async () =>
        {
            time.Advance(TimeSpan.FromMilliseconds(100));
            return await Etcd.GetAsync("me") is not null;
        });
    }

    [Fact]
    public async Task RegisterAsync_succeeds_while_another_client_keeps_writing_the_same_key()
    {
        await using HoldingProxy proxy = await HoldingProxy.StartAsync(Etcd);
        proxy.Holds = _ => Etcd.PutAsync("me", "other").GetAwaiter().GetResult() < 0;
        await using EtcdClient client = proxy.Connect();
        await using EtcdRegistration registration = await client.RegisterAsync("me", "mine", s_ttl);
        proxy.Holds = _ => false;
        await Etcd.DeleteAsync("me");
        await Eventually.HoldsAsync(async () => (await Etcd.GetAsync("me"))?.ValueText == "mine");
    }

    /// <summary>Also checks that an older registration recreates its key after a newer registration is disposed.</summary>
    [Fact]
    public async Task An_EtcdRegistration_does_not_overwrite_a_newer_registration_of_the_same_key()
    {
        await using EtcdRegistration first = await Etcd.RegisterAsync("service/me", "first", s_ttl);
        await (await Etcd.RegisterAsync("service/me", "second", s_ttl)).DisposeAsync();
        await Eventually.HoldsAsync(async () => (await Etcd.GetAsync("service/me"))?.ValueText == "first");

        // Revision 5 = 1 (empty store) + put "first" + put "second" + delete + put "first". So there was no other write.
        Assert.Equal(5, (await Etcd.GetAsync("service/me"))!.ModRevision);
    }

    private static async Task CancelledAsync(CancellationToken token) =>
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.Delay(s_limit, token));
}
