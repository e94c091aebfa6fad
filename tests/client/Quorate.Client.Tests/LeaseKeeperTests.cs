using System.Collections.Concurrent;
using System.Threading.Channels;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>Tests the client's lease keep-alives, including when members stop responding.</summary>
public sealed class LeaseKeeperTests
{
    private static readonly TimeSpan s_ttl = TimeSpan.FromSeconds(2);

    [Fact]
    public async Task All_leases_of_a_client_share_one_keep_alive_stream()
    {
        var leases = new Leases();
        await using FakeServer server = await FakeServer.StartAsync(leases);
        var time = new ObservedTime();
        await using var client = new EtcdClient(Patient.Options with { Endpoints = [server.Endpoint], TimeProvider = time });
        List<EtcdSession> sessions = [await client.OpenSessionAsync(s_ttl)];
        await time.TimersUntilAsync(s_ttl / 6);
        sessions.AddRange(await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => client.OpenSessionAsync(s_ttl))));
        time.Advance(s_ttl / 2);

        await leases.RenewedAsync([.. sessions.Select(session => session.LeaseId)]);
        Assert.Equal(1, leases.Streams);
        foreach (EtcdSession session in sessions)
        {
            await session.DisposeAsync();
        }

        Assert.Equal(21, leases.Revoked);
    }

    /// <summary>Each round of the renewal loop visits all leases, and ends with a timer for the next renewal.</summary>
    [Fact]
    public async Task A_new_session_wakes_the_renewal_loop_only_if_it_is_due_before_all_others()
    {
        var leases = new Leases();
        await using FakeServer server = await FakeServer.StartAsync(leases);
        var time = new ObservedTime();
        await using var client = new EtcdClient(Patient.Options with { Endpoints = [server.Endpoint], TimeProvider = time });
        (TimeSpan late, TimeSpan soon) = (TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(1));
        await client.OpenSessionAsync(6 * late);
        await time.TimersUntilAsync(late);

        for (int count = 0; count < 20; count++)
        {
            await client.OpenSessionAsync(6 * late);
        }

        EtcdSession urgent = await client.OpenSessionAsync(6 * soon);

        Assert.DoesNotContain(late, await time.TimersUntilAsync(soon));
        time.Advance(soon);
        await leases.RenewedAsync(urgent.LeaseId);
    }

    [Fact]
    public async Task A_lease_is_renewed_after_a_sixth_of_its_TTL()
    {
        await using FakeServer server = await FakeServer.StartAsync(new Leases());
        var time = new FakeTimeProvider();
        await using var client = new EtcdClient(Patient.Options with { Endpoints = [server.Endpoint], TimeProvider = time });
        await using EtcdSession session = await client.OpenSessionAsync(TimeSpan.FromSeconds(60));
        Assert.Equal(TimeSpan.FromSeconds(10), client.Connection.Leases.UntilRenewal);
    }

    [Fact]
    public async Task Keep_alives_fail_over_when_a_member_does_not_respond()
    {
        Leases silent = new() { IsSilent = true }, other = new();
        await using FakeServer first = await FakeServer.StartAsync(silent), second = await FakeServer.StartAsync(other);
        await using var client = new EtcdClient(BalancingTests.InOrder(first.Endpoint, second.Endpoint) with
        {
            Balancing = Balancing.Sticky,
        });
        await using EtcdSession session = await client.OpenSessionAsync(TimeSpan.FromSeconds(6));
        await other.RenewedAsync(session.LeaseId);
        Assert.Equal(1, silent.Streams);
        Assert.False(session.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task A_session_is_lost_when_no_keep_alive_is_answered_within_its_TTL()
    {
        await using FakeServer server = await FakeServer.StartAsync(new Leases { IsSilent = true });
        await using EtcdClient client = Patient.Client(server.Endpoint);
        await using EtcdSession session = await client.OpenSessionAsync(s_ttl);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            Task.Delay(TimeSpan.FromSeconds(60), session.Lost));
    }

    [Fact]
    public async Task A_timed_out_session_is_marked_as_lost_even_if_the_logger_throws()
    {
        var time = new FakeTimeProvider();
        using var log = new RecordingLogs { IsBroken = true };
        await using FakeServer server = await FakeServer.StartAsync(new Leases { IsSilent = true });
        await using var client = new EtcdClient(Patient.Options with
        {
            Endpoints = [server.Endpoint],
            LoggerFactory = log,
            TimeProvider = time,
        });
        await using EtcdSession session = await client.OpenSessionAsync(s_ttl);
        time.Advance(s_ttl);
        Assert.True(session.IsLost);
    }

    [Fact]
    public async Task A_lock_is_lost_by_the_clock_although_no_timer_fires()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var relay = new Relay(member.Endpoint);
        var time = new TimeWithoutTimers();
        await using var client =
            new EtcdClient(Patient.Options with { Endpoints = [relay.Endpoint], TimeProvider = time, CallTimeout = null });
        EtcdLock held = await client.LockAsync("build", TimeSpan.FromSeconds(1000));
        CancellationToken lost = held.Lost;
        relay.Cut();

        time.Advance(TimeSpan.FromSeconds(799));
        Assert.False(held.IsLost);
        time.Advance(TimeSpan.FromSeconds(2));
        Assert.True(held.IsLost);
        Assert.True(lost.IsCancellationRequested);
    }

    /// <summary>Also checks that the session still holds its lock after the second client has taken it over.</summary>
    [Fact]
    public async Task Another_client_can_take_over_a_session_by_its_lease_id_after_a_call_to_Abandon()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient one = member.Connect(), other = member.Connect();
        EtcdSession session = await one.OpenSessionAsync();
        EtcdLock held = await session.LockAsync("build");
        session.Abandon();
        await session.DisposeAsync();
        EtcdSession resumed = await other.ResumeSessionAsync(session.LeaseId);
        Assert.Equal(held.Revision, (await resumed.LockAsync("build")).Revision);
        await resumed.DisposeAsync();
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => other.ResumeSessionAsync(session.LeaseId));
        Assert.Equal(StatusCode.NotFound, error.Code);
    }

    private sealed class ObservedTime : FakeTimeProvider
    {
        private readonly Channel<TimeSpan> _timers = Channel.CreateUnbounded<TimeSpan>();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            ITimer timer = base.CreateTimer(callback, state, dueTime, period);
            _timers.Writer.TryWrite(dueTime);
            return timer;
        }

        /// <summary>Waits for a timer of this length, in whole milliseconds, and returns those that began before it.</summary>
        public Task<List<TimeSpan>> TimersUntilAsync(TimeSpan length) => _timers.Reader.ReadAllAsync()
            .TakeWhile(due => (long)due.TotalMilliseconds != (long)length.TotalMilliseconds)
            .ToListAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(60));
    }

    private sealed class TimeWithoutTimers : FakeTimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(_ => { }, state, dueTime, period);
    }

    private sealed class Leases : Lease.LeaseBase
    {
        private readonly ConcurrentDictionary<long, TaskCompletionSource> _renewed = [];
        private int _last;
        private int _streams;
        private int _revoked;

        public bool IsSilent { get; init; }

        public int Streams => _streams;

        public int Revoked => _revoked;

        public Task RenewedAsync(params long[] ids) =>
            Task.WhenAll(ids.Select(id => Renewed(id).Task)).WaitAsync(TimeSpan.FromSeconds(60));

        public override Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context) =>
            Task.FromResult(new LeaseGrantResponse { ID = Interlocked.Increment(ref _last), TTL = request.TTL });

        public override Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, ServerCallContext context)
        {
            Interlocked.Increment(ref _revoked);
            return Task.FromResult(new LeaseRevokeResponse());
        }

        public override async Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requests,
            IServerStreamWriter<LeaseKeepAliveResponse> responses, ServerCallContext context)
        {
            Interlocked.Increment(ref _streams);
            while (await requests.MoveNext(context.CancellationToken))
            {
                if (!IsSilent)
                {
                    await responses.WriteAsync(new LeaseKeepAliveResponse { ID = requests.Current.ID, TTL = 2 });
                    Renewed(requests.Current.ID).TrySetResult();
                }
            }
        }

        private TaskCompletionSource Renewed(long id) => _renewed.GetOrAdd(id, _ => new TaskCompletionSource());
    }
}
