using System.Threading.Channels;
using Grpc.Core;
using Quorate.Mvcc;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.KeyValues;
using Quorate.Protocol.Locks;
using Quorate.Raft.Messages;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Locking;
using Quorate.Server.Api.Services;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>Calls of Lock, Campaign and Observe at two followers. The key "q/holder" holds the lock at the start.</summary>
public sealed class ContenderTests : IDisposable
{
    private const long Lease = 7;
    private const string Key = "q/7";

    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");
    private readonly CancellationTokenSource _cancel = new();
    private readonly Follower _one;
    private readonly Follower _other;

    public ContenderTests()
    {
        Follower[] followers = [.. _cluster.Machines.Where(each => !each.Running.IsLeader).Select(each => new Follower(each))];
        (_one, _other) = (followers[0], followers[1]);
        Apply(new() { LeaseGrant = new() { ID = Lease, TTL = 600 } });
        Put("q/holder", "first");
    }

    public static TheoryData<bool> BothServices => [false, true];

    private long Revision => _cluster.Leader.Running.Keyspace.Revision;

    public void Dispose() => _cancel.Dispose();

    [Theory]
    [MemberData(nameof(BothServices))]
    public async Task A_waiter_fails_as_soon_as_its_lease_ends(bool isCampaign)
    {
        Task<long> call = await QueueAsync(_one, isCampaign);

        Apply(new() { LeaseRevoke = new() { ID = Lease } });

        await AssertFailsAsync(call, EtcdErrorKind.SessionExpired);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(12)]
    public async Task Calls_for_different_locks_do_not_wait_for_each_other_at_a_lagging_member(int repeated)
    {
        Enumerable.Range(0, repeated).ToList().ForEach(number => Put($"lock{number}/7", ""));
        _one.Machine.MayRun = loop => loop != "applier";
        long before = Revision;
        Task<LockResponse[]> calls = Task.WhenAll(Enumerable.Range(0, 12).Select(number =>
            _one.Locks.Lock(new LockRequest { Name = Bytes($"lock{number}"), Lease = Lease }, Context(_cancel.Token))));

        await SettleUntilAsync(() => Revision == before + 12);

        _one.Machine.MayRun = null;
        await SettleUntilAsync(() => calls.IsCompleted);
        Assert.Equal(before + 12, (await calls).Max(response => response.Header.Revision));
    }

    [Fact]
    public async Task A_lock_keeps_the_place_and_value_of_a_key_that_its_member_has_not_seen_yet()
    {
        _one.Machine.MayRun = loop => loop != "applier";
        Apply(new() { Put = new() { Key = Bytes(Key), Value = Bytes("note"), Lease = Lease } });
        long created = Revision;
        Task<LockResponse> call = _one.Locks.Lock(new LockRequest { Name = Bytes("q"), Lease = Lease }, Context(_cancel.Token));

        _one.Machine.MayRun = null;
        await SettleUntilAsync(() => Revision > created);

        KeyValue key = ReadKey()!;
        Assert.Equal((created, 2L, "note"), (key.CreateRevision, key.Version, key.Value.ToStringUtf8()));
        await CancelAsync(call);
    }

    [Fact]
    public async Task A_waiter_whose_key_is_deleted_fails_and_does_not_return_to_the_queue()
    {
        Task<long> call = await QueueAsync(_one), repeated = await QueueAsync(_other);

        Delete(Key);

        await AssertFailsAsync(call, EtcdErrorKind.SessionExpired);
        await AssertFailsAsync(repeated, EtcdErrorKind.SessionExpired);
        Assert.Null(ReadKey());
    }

    [Fact]
    public async Task A_lock_that_waited_returns_a_revision_after_the_release()
    {
        Task<long> call = await QueueAsync(_one);

        Delete("q/holder");

        Assert.Equal(Revision, await FinishAsync(call));
    }

    [Theory]
    [MemberData(nameof(BothServices))]
    public async Task A_member_that_applies_the_entry_together_with_the_release_still_asks_the_quorum(bool isCampaign)
    {
        _one.Machine.MayRun = loop => loop != "applier";
        Task<long> call = await QueueAsync(_one, isCampaign);
        Delete("q/holder");
        _cluster.Loses = message => message.To == _one.Machine.Running.Id && message.Type == MessageType.App;
        Apply(new() { LeaseRevoke = new() { ID = Lease } });
        _one.Machine.Sent.Clear();

        _one.Machine.MayRun = null;
        await SettleUntilAsync(() => call.IsCompleted || _one.Machine.Sent.Exists(sent => sent.Type == MessageType.ReadIndex));
        _cluster.Loses = null;
        _cluster.Until(() => !_one.Machine.Running.Leases.Exists(Lease));

        await AssertFailsAsync(call, EtcdErrorKind.SessionExpired);
    }

    [Theory]
    [InlineData(false, false, false)]
    [InlineData(true, true, false)]
    [InlineData(true, false, true)]
    public async Task One_of_two_calls_with_a_lease_succeeds_although_the_other_is_cancelled(bool isCampaign, bool atOtherMember,
        bool cancelsLater)
    {
        Task<long> earlier = await QueueAsync(_one, isCampaign, cancelsLater ? default : _cancel.Token);
        long place = Revision;
        Task<long> later = await QueueAsync(atOtherMember ? _other : _one, isCampaign, cancelsLater ? _cancel.Token : default);

        await CancelAsync(cancelsLater ? later : earlier);
        Delete("q/holder");
        await FinishAsync(cancelsLater ? earlier : later);

        Assert.Equal(place, ReadKey()!.CreateRevision);
    }

    [Theory]
    [MemberData(nameof(BothServices))]
    public async Task A_late_proposal_of_a_cancelled_call_changes_nothing_for_its_retry(bool isCampaign)
    {
        _cluster.Loses = message => message.Type == MessageType.Prop;
        _one.Machine.Sent.Clear();
        Task abandoned = isCampaign
            ? _one.Elections.Campaign(new() { Name = Bytes("q"), Lease = Lease, Value = Bytes("old") }, Context(_cancel.Token))
            : _one.Locks.Lock(new() { Name = Bytes("q"), Lease = Lease }, Context(_cancel.Token));
        await SettleUntilAsync(() => _one.Machine.Sent.Exists(sent => sent.Type == MessageType.Prop));
        await _cancel.CancelAsync();
        _cluster.Loses = null;
        Task<long> retry = await QueueAsync(_other, isCampaign);
        KeyValue? before = ReadKey();

        _cluster.Carry(_one.Machine, _one.Machine.Sent.First(sent => sent.Type == MessageType.Prop));
        await CancelAsync(abandoned);

        Assert.Equal(before, ReadKey());
        Delete("q/holder");
        await FinishAsync(retry);
    }

    [Fact]
    public async Task A_candidate_whose_key_another_member_has_removed_is_not_elected()
    {
        Task<long> earlier = await QueueAsync(_one, isCampaign: true);

        await CancelAsync(await QueueAsync(_other, isCampaign: true, _cancel.Token));

        await AssertFailsAsync(earlier, EtcdErrorKind.SessionExpired);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_key_leaves_with_the_last_of_its_calls(bool atOtherMember)
    {
        Task<long> earlier = await QueueAsync(_one, cancellation: _cancel.Token);
        Task<long> later = await QueueAsync(atOtherMember ? _other : _one, cancellation: _cancel.Token);

        await CancelAsync(Task.WhenAll(earlier, later));

        Assert.Null(ReadKey());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_call_that_is_cancelled_while_it_enters_removes_the_key_unless_an_earlier_call_holds_it(bool isHeld)
    {
        Delete("q/holder");
        await (isHeld ? FinishAsync(await QueueAsync(_other)) : Task.CompletedTask);
        _one.Machine.MayRun = loop => loop != "applier";
        Task<long> call = await QueueAsync(_one, cancellation: _cancel.Token);

        await _cancel.CancelAsync();
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        _one.Machine.MayRun = null;
        await CancelAsync(call);

        Assert.Equal(isHeld, ReadKey() is not null);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_retry_that_is_cancelled_at_its_turn_removes_the_key_unless_the_first_call_has_succeeded(bool succeeds)
    {
        using var first = new CancellationTokenSource();
        Task<long> earlier = await QueueAsync(_other, cancellation: first.Token);
        Task<long> retry = await QueueAsync(_one, cancellation: _cancel.Token);
        await (succeeds ? Task.CompletedTask : first.CancelAsync());
        await SettleUntilAsync(() => (succeeds || earlier.IsCompleted) && _one.Machine.Running.Watches.WatcherCount == 2);
        _one.Machine.MayRun = loop => loop != "applier";
        Delete("q/holder");
        await SettleUntilAsync(() => earlier.IsCompleted);

        await _cancel.CancelAsync();
        _one.Machine.MayRun = null;
        await CancelAsync(retry);

        Assert.Equal((succeeds, succeeds), (earlier.IsCompletedSuccessfully, ReadKey() is not null));
    }

    [Fact]
    public async Task Two_calls_that_are_cancelled_after_one_has_confirmed_its_turn_remove_the_key()
    {
        using var second = new CancellationTokenSource();
        Task<long> earlier = await QueueAsync(_one, cancellation: _cancel.Token);
        Task<long> later = await QueueAsync(_one, cancellation: second.Token);
        await second.CancelAsync();
        await SettleUntilAsync(() => later.IsCompleted);
        long released = Revision + 1;
        _one.Machine.MayRun = loop => loop != "applier" || _one.Machine.Running.Keyspace.Revision < released;
        Delete("q/holder");
        await SettleUntilAsync(() => Revision > released);

        await _cancel.CancelAsync();
        _one.Machine.MayRun = null;
        await CancelAsync(earlier);

        Assert.Null(ReadKey());
    }

    [Fact]
    public async Task A_stopping_member_waits_only_briefly_for_a_leader_to_remove_a_key()
    {
        Task<long> call = await QueueAsync(_one, cancellation: _cancel.Token);
        _one.Machine.IsConnected = false;
        _cluster.Until(() => _one.Machine.Running.LeaderId == 0);

        _one.Services.NoteStopping();
        await _cancel.CancelAsync();
        await SettleUntilAsync(() => call.IsCompleted || _one.Machine.Running.PendingProposals > 0);
        _cluster.RunFor(4 * _one.Machine.Running.Options.ElectionTimeout);

        await CancelAsync(call);
    }

    [Fact]
    public async Task The_watch_of_a_queue_does_not_trust_the_events_of_the_compacted_revision()
    {
        Delete("q/holder");
        Apply(new() { Compaction = new() { Revision = Revision } });
        var queue = new LockQueue(_one.Services, Bytes("q"), Context(default));

        using WatchStream stream = queue.Watch(Revision - 1, user: null, [new() { Key = Bytes("q/holder") }]);

        Assert.Empty((await queue.NextEventsAsync(stream))!);
        Assert.Null(await queue.NextEventsAsync(stream));
    }

    [Theory]
    [InlineData(false, "first a b second c third")]
    [InlineData(true, "first a b third")]
    public async Task A_slow_observer_gets_every_leader_and_proclamation_that_is_not_compacted(bool compacts, string expected)
    {
        var responses = new Responses();
        Task observing = _one.Elections.Observe(new() { Name = Bytes("q") }, responses, Context(_cancel.Token));
        await SettleUntilAsync(() => responses.Values.Reader.Count == 1);

        Put("q/holder", "a");
        Put("q/next", "second");
        Put("q/holder", "b");
        Delete("q/holder");
        Put("q/next", "c");
        Delete("q/next");
        Put("q/last", "third");
        if (compacts)
        {
            Apply(new() { Compaction = new() { Revision = Revision } });
        }

        List<string> seen = [];
        responses.Resumed.SetResult();
        await SettleUntilAsync(() =>
        {
            seen.AddRange(responses.Values.Reader.TryRead(out string? value) ? [value] : []);
            return seen[^1] == "third";
        });
        await CancelAsync(observing);
        Assert.Equal(expected, string.Join(' ', seen));
    }

    private void Apply(InternalRaftRequest request)
    {
        _cluster.Wait(_cluster.Leader.Running.ProposeAsync(request, CancellationToken.None).AsTask());
        _cluster.Settle();
    }

    private void Put(string key, string value) => Apply(new() { Put = new() { Key = Bytes(key), Value = Bytes(value) } });

    private void Delete(string key) => Apply(new() { DeleteRange = new() { Key = Bytes(key) } });

    private KeyValue? ReadKey()
    {
        using RangeResult result = _cluster.Leader.Running.Keyspace.Range(new RangeRequest { Key = Bytes(Key) });
        return result.ToResponse().Kvs.SingleOrDefault();
    }

    /// <summary>Starts a call, and waits until its entry is committed. The call yields the revision of its header.</summary>
    private async Task<Task<long>> QueueAsync(Follower at, bool isCampaign = false, CancellationToken cancellation = default)
    {
        long before = Revision;
        Task<long> call = CallAsync(Context(cancellation));
        await SettleUntilAsync(() => Revision > before);
        return call;

        async Task<long> CallAsync(ServerCallContext context) => isCampaign
            ? (await at.Elections.Campaign(new CampaignRequest { Name = Bytes("q"), Lease = Lease }, context)).Header.Revision
            : (await at.Locks.Lock(new LockRequest { Name = Bytes("q"), Lease = Lease }, context)).Header.Revision;
    }

    private async Task CancelAsync(Task call)
    {
        await _cancel.CancelAsync();
        await SettleUntilAsync(() => call.IsCompleted);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
    }

    private async Task AssertFailsAsync(Task<long> call, EtcdErrorKind kind) =>
        Assert.Equal(kind, (await Assert.ThrowsAsync<EtcdException>(() => FinishAsync(call))).Kind);

    private async Task<long> FinishAsync(Task<long> call)
    {
        await SettleUntilAsync(() => call.IsCompleted);
        return await call;
    }

    /// <summary>Watches wake their readers on real threads, so virtual time stands still meanwhile.</summary>
    private Task SettleUntilAsync(Func<bool> condition) => Eventually.HoldsAsync(() =>
    {
        _cluster.Settle();
        _cluster.Machines.ForEach(machine => machine.Running.Watches.Dispatch());
        return condition();
    });

    private sealed class Follower
    {
        public Follower(VirtualMember machine)
        {
            Services = new ServiceContext(machine.Running, new ApiOptions());
            var contenders = new ContenderTable();
            (Machine, Locks, Elections) = (machine, new(Services, contenders), new(Services, contenders));
        }

        public VirtualMember Machine { get; }

        public ServiceContext Services { get; }

        public LockService Locks { get; }

        public ElectionService Elections { get; }
    }

    /// <summary>A client that takes one response, and no more until it is resumed.</summary>
    private sealed class Responses : IServerStreamWriter<LeaderResponse>
    {
        public Channel<string> Values { get; } = Channel.CreateUnbounded<string>();

        public TaskCompletionSource Resumed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(LeaderResponse message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(LeaderResponse message, CancellationToken cancellationToken)
        {
            Values.Writer.TryWrite(message.Kv.Value.ToStringUtf8());
            return Resumed.Task;
        }
    }
}
