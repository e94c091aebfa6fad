using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Raft.Messages;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// Tests that callers share the Raft log fairly. Even if one caller floods a member with writes, only a few of them enter the log
/// before another caller's write.
/// </summary>
public sealed class FairLogTests
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");
    private readonly Call _greedy = new();
    private readonly Call _other = new();

    private VirtualMember Follower => _cluster.Machines.First(machine => machine != _cluster.Leader);

    [Theory]
    [InlineData(false, 6000, 100, 300)]
    [InlineData(true, 6000, 100, 300)]
    [InlineData(false, 20, 300_000, 1)]
    [InlineData(true, 20, 300_000, 1)]
    public void A_small_put_overtakes_the_queued_puts_of_another_client(bool atFollower, int count, int size, int mostAhead)
    {
        VirtualMember machine = atFollower ? Follower : _cluster.Leader;
        Task<object>[] flood = Flood(machine, _greedy, count, () => Put(size));
        Assert.InRange(WritesAheadOf(Propose(machine, _other, Put(1))), 1, mostAhead);
        _cluster.Wait(Task.WhenAll(flood));
    }

    [Fact]
    public void A_small_put_overtakes_the_queued_large_puts_of_the_same_client()
    {
        Flood(_cluster.Leader, _greedy, 20, () => Put(300_000));
        Assert.Equal(1, WritesAheadOf(Propose(_cluster.Leader, _greedy, Put(1))));
    }

    [Fact]
    public void A_large_put_is_not_starved_by_a_flood_of_small_puts()
    {
        Flood(_cluster.Leader, _greedy, 3000, () => Put(1));
        Assert.InRange(WritesAheadOf(Propose(_cluster.Leader, _greedy, Put(1_000_000))), 1, 600);
    }

    /// <summary>The turns, which both share equally, are half of the log. The other half goes to the older puts.</summary>
    [Fact]
    public void The_later_of_two_clients_that_flood_the_leader_with_puts_gets_a_quarter_of_the_Raft_log_in_bytes()
    {
        Task<object>[] large = Flood(_cluster.Leader, _greedy, 40, () => Put(400_000));
        Task<object>[] smaller = Flood(_cluster.Leader, _other, 40, () => Put(100_000));
        long last = RevisionOf(smaller[^1]);
        Assert.InRange(large.Count(put => RevisionOf(put) < last), 28, 35);
    }

    [Fact]
    public void Writes_that_take_long_to_apply_enter_the_Raft_log_one_at_a_time()
    {
        VirtualMember leader = _cluster.Leader;
        var ahead = new List<ulong>();
        leader.Running.Keyspace.Changed += (_, _) =>
        {
            ahead.Add(leader.Running.Loop.Node.LogEntries.LastIndex - leader.Running.AppliedIndex);
            _cluster.Time.Advance(TimeSpan.FromMilliseconds(30));
        };
        var compare = new Compare { Key = Bytes("a"), RangeEnd = Bytes("z"), Version = 0 };
        var put = new RequestOp { RequestPut = Put(1).Put };
        var txn = new TxnRequest { Compare = { compare }, Success = { put }, Failure = { put } };
        _cluster.Wait(Task.WhenAll(Flood(leader, _greedy, 20, () => new InternalRaftRequest { Txn = txn })));
        Assert.InRange(ahead.Max(), 1UL, 2UL);
        Assert.Equal(20, ahead.Count);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_put_is_never_proposed_to_Raft_if_it_is_cancelled_while_it_is_queued(bool byToken)
    {
        Task<object>[] flood = Flood(_cluster.Leader, _greedy, 3, () => Put(300_000));
        using var cancellation = new CancellationTokenSource();
        var call = new Call { Account = _greedy.Account };
        Task<object> late = Propose(_cluster.Leader, call, Put(300_000, "late"), cancellation.Token);
        _cluster.Leader.Running.Step(loop => loop == "member");
        if (byToken)
        {
            cancellation.Cancel();
        }
        else
        {
            call.IsCancelled = true;
        }

        _cluster.Wait(Task.WhenAll(flood));
        Assert.ThrowsAny<OperationCanceledException>(() => _cluster.Wait(late));
        Assert.Null(_cluster.Get(_cluster.Leader, "late"));
    }

    [Fact]
    public void A_write_cancelled_after_it_was_proposed_counts_as_a_pending_proposal_until_it_is_applied()
    {
        VirtualMember leader = _cluster.Leader;
        leader.MayRun = loop => loop != "applier";
        Flood(leader, _greedy, 1, () => Put(300_000));
        _greedy.IsCancelled = true;
        ulong last = leader.Running.Loop.Node.LogEntries.LastIndex;
        Task<object> next = Propose(leader, new Call { Account = _greedy.Account }, Put(300_000));
        _cluster.RunFor(TimeSpan.FromSeconds(0.5));
        Assert.Equal(last, leader.Running.Loop.Node.LogEntries.LastIndex);
        leader.MayRun = null;
        _cluster.RunFor(TimeSpan.FromSeconds(0.3));
        Assert.True(next.IsCompletedSuccessfully);
    }

    [Fact]
    public void A_follower_whose_forwarded_write_is_lost_forwards_the_next_write_without_waiting_for_the_request_timeout()
    {
        int forwarded = 0;
        _cluster.Loses = message => message.Type == MessageType.Prop && forwarded++ == 0;
        Task<object>[] puts = Flood(Follower, _greedy, 2, () => Put(300_000));
        _cluster.RunFor(TimeSpan.FromSeconds(1.5));
        Assert.Equal([false, true], puts.Select(put => put.IsCompletedSuccessfully));
    }

    [Fact]
    public void The_limit_on_pending_proposals_grows_when_disk_syncs_are_slow()
    {
        // At first, only 16 puts of 15 kB may be pending at once. Unless that limit grows, 1600 puts need 100 WAL syncs.
        _cluster.Machines.ForEach(machine => machine.MayRun = loop => loop != "log-writer");
        Task<object>[] flood = Flood(_cluster.Leader, _greedy, 1600, () => Put(15_000));
        for (int sync = 0; sync < 20; sync++)
        {
            _cluster.RunFor(TimeSpan.FromMilliseconds(50));
            _cluster.Machines.ForEach(machine => machine.Running.Step(loop => loop == "log-writer"));
        }

        _cluster.Settle();
        Assert.All(flood, put => Assert.True(put.IsCompletedSuccessfully));
    }

    /// <summary>The member throttles only the caller that sends the flood.</summary>
    [Fact]
    public void A_flood_of_puts_does_not_block_another_client_when_database_commits_stall()
    {
        VirtualMember leader = _cluster.Leader;
        leader.MayRun = loop => loop != "committer";
        Task<object>[] flood = Flood(leader, _greedy, 48, () => Put(1_000_000));
        _cluster.Settle();
        Assert.InRange(flood.Count(put => put.IsCompleted), 32, 44);
        Task<object> small = Propose(leader, _other, Put(1));
        _cluster.Settle();
        Assert.True(small.IsCompletedSuccessfully);
        leader.MayRun = null;
        _cluster.Settle();
        Assert.All(flood, put => Assert.True(put.IsCompletedSuccessfully));
    }

    [Fact]
    public void Revocations_of_expired_leases_and_a_flood_of_puts_share_the_Raft_log_fairly()
    {
        const int Leases = 3000;
        VirtualMember leader = _cluster.Leader;
        int id = 0;
        _cluster.Wait(Task.WhenAll(Flood(leader, _other, Leases,
            () => new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = ++id, TTL = 2 } })));

        // Start the flood of puts once the leader has proposed the first lease revocations. From then on, virtual time does not
        // advance.
        var leasesAtPut = new List<int>();
        leader.Running.Keyspace.Changed += (_, _) => leasesAtPut.Add(leader.Running.Leases.Count);
        leader.MayRun = loop => loop != "applier";
        _cluster.Until(() => leader.Running.PendingProposals > 0);
        Task<object>[] flood = Flood(leader, _greedy, 3 * Leases, () => Put(1));
        leader.MayRun = null;
        _cluster.Wait(Task.WhenAll(flood));
        Assert.InRange(leasesAtPut[200], Leases - 1000, Leases);
        Assert.InRange(leasesAtPut[^1], 0, Leases - 1000);
        _cluster.Settle();
        Assert.Equal(0, leader.Running.Leases.Count);
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static InternalRaftRequest Put(int size, string key = "key") =>
        new() { Put = new PutRequest { Key = Bytes(key), Value = ByteString.CopyFrom(new byte[size]) } };

    private static Task<object> Propose(VirtualMember machine, Call call, InternalRaftRequest request,
        CancellationToken cancellation = default) =>
        machine.Running.ProposeAsync(request, call, cancellation).AsTask();

    /// <summary>Sends many requests, and runs the member until it has proposed as many of them as it can.</summary>
    private static Task<object>[] Flood(VirtualMember machine, Call call, int count, Func<InternalRaftRequest> request)
    {
        Task<object>[] calls = [.. Enumerable.Range(0, count).Select(_ => Propose(machine, call, request()))];
        machine.Running.Step(loop => loop == "member");
        return calls;
    }

    private long RevisionOf(Task<object> put) => ((PutResponse)_cluster.Wait(put)).Header.Revision;

    /// <summary>Counts the writes that were applied before this put. The first write to a cluster has revision 2.</summary>
    private long WritesAheadOf(Task<object> put) => RevisionOf(put) - 2;

    private sealed class Call : IQueuedCall
    {
        public Account Account { get; init; } = new Accounts().Create();

        public bool IsCancelled { get; set; }
    }
}
