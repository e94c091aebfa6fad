using Quorate.Raft.Messages;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// The leader keeps Raft entries in memory for a lagging follower as long as sending them is cheaper than sending a snapshot.
/// </summary>
public sealed class MemoryLogRetentionTests
{
    private readonly VirtualCluster _cluster = new("a", "b", "c");

    [Theory]
    [InlineData(1, 1)]
    [InlineData(300_000, 0)]
    public void A_lagging_follower_gets_log_entries_instead_of_a_snapshot_if_the_database_is_large(
        int valueSize, int snapshots)
    {
        Start(maxEntryBytes: 2_000_000);
        Write(10, valueSize);
        Write(300, 1);
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        VirtualMember away = _cluster.Machines.First(machine => machine != _cluster.Leader);
        int received = 0;
        away.SnapshotReceived = _ => received++;
        away.IsConnected = false;
        Write(300, 1);
        _cluster.Put(_cluster.Leader, "last", "1");
        away.IsConnected = true;
        _cluster.Until(() => VirtualCluster.Peek(away, "last") == "1");
        Assert.Equal(snapshots, received);
    }

    [Fact]
    public void Large_Raft_log_entries_are_dropped_from_memory_once_all_members_have_them()
    {
        Start(maxEntryBytes: 512 << 20);
        Write(20, 1_000_000);
        _cluster.RunFor(TimeSpan.FromMilliseconds(500));
        Assert.All(_cluster.Machines, machine => Assert.InRange(machine.Running.Loop.Node.LogEntries.Bytes, 0, 256 << 10));
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void A_member_that_has_missed_entries_catches_up_from_the_next_leader_without_a_snapshot(
        bool looksConnected, bool leaderIsGo)
    {
        Start(maxEntryBytes: 512 << 20, catchUpEntries: 5000);
        _cluster.RunFor(TimeSpan.FromMinutes(1));
        VirtualMember leader = _cluster.Leader, away = _cluster.Machines.First(machine => machine != leader);
        int snapshots = 0;
        away.SnapshotReceived = _ => snapshots++;
        away.IsConnected = looksConnected;
        _cluster.Loses = message =>
        {
            if (leaderIsGo && message is { Type: MessageType.Heartbeat, Index: > 0, From: var from, To: var to })
            {
                _cluster.Carry(leader, new Message { Type = MessageType.Heartbeat, From = from, To = to, Term = message.Term });
                return true;
            }

            return message.To == away.Running.Id && message.Type == MessageType.App;
        };
        Write(40, 100_000);
        _cluster.Put(leader, "last", "1");
        _cluster.RunFor(TimeSpan.FromSeconds(leaderIsGo ? 1 : 10));

        leader.Crash();
        (_cluster.Loses, away.IsConnected) = (null, true);

        _cluster.Until(() => VirtualCluster.Peek(away, "last") == "1");
        Assert.Equal(0, snapshots);
    }

    [Fact]
    public void A_follower_buffers_a_limited_amount_of_log_entries_while_its_apply_loop_is_stalled()
    {
        const int Backlog = 500_000, ValueSize = 100_000;
        Start(maxEntryBytes: 512 << 20, Backlog);
        VirtualMember slow = _cluster.Machines.First(machine => machine != _cluster.Leader);
        slow.MayRun = loop => loop != "applier";
        Write(20, ValueSize);
        _cluster.Put(_cluster.Leader, "last", "1");
        _cluster.RunFor(TimeSpan.FromSeconds(3));
        Assert.InRange(slow.Running.Loop.Node.LogEntries.Bytes, Backlog, Backlog + (2 * ValueSize));
        Assert.Equal(_cluster.Leader.Running.Id, slow.Running.LeaderId);
        slow.MayRun = null;
        _cluster.Until(() => VirtualCluster.Peek(slow, "last") == "1");
    }

    [Theory]
    [InlineData(false, 30, 31)]
    [InlineData(true, 0, 13)]
    public void Entries_for_a_stopped_follower_give_way_only_when_the_heap_has_no_room_for_them(bool isShort, int least, int most)
    {
        foreach (VirtualMember machine in _cluster.Machines)
        {
            machine.Adjust = options => options with { HeapLimit = () => (isShort ? 32 : 96) << 20 };
            machine.Start();
        }

        _cluster.Until(() => _cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        _cluster.Machines.First(machine => machine != _cluster.Leader).Crash();

        Write(30, 1_000_000);

        Assert.InRange(_cluster.Leader.Running.Loop.Node.LogEntries.Bytes / 1_000_000, least, most);
    }

    [Fact]
    public void The_entries_that_a_start_loads_stay_within_an_eighth_of_the_heap_across_restarts()
    {
        var cluster = new VirtualCluster("a");
        cluster[0].Adjust = options => options with { MemoryBytes = 128 << 20 };
        for (int run = 0; run < 2; run++)
        {
            cluster[0].Start();
            cluster.Until(() => cluster[0].Running.IsReady);
            Enumerable.Range(0, 8).ToList().ForEach(_ => cluster.Put(cluster[0], "key", new string('v', 1_000_000)));
            cluster.RunFor(TimeSpan.FromSeconds(3));
            cluster[0].Stop();
        }

        cluster[0].Start();

        Assert.InRange(cluster[0].Running.Loop.Node.LogEntries.Bytes, 1_000_000, 12 << 20);
    }

    [Fact]
    public void A_start_loads_only_the_end_of_a_long_applied_log_and_a_lagging_follower_still_gets_every_write()
    {
        Start(maxEntryBytes: 512 << 20, catchUpEntries: 5000);
        VirtualMember away = _cluster.Machines.First(machine => machine != _cluster.Leader);
        away.Stop();
        _cluster.Put(_cluster.Leader, "first", "1");
        Write(20, 100_000);
        _cluster.Put(_cluster.Leader, "last", "1");
        _cluster.RunFor(TimeSpan.FromSeconds(3));

        foreach (VirtualMember machine in _cluster.Machines.Where(machine => machine != away))
        {
            machine.Stop();
            machine.Adjust = options => options with { SnapshotBytes = 550_000 };
            machine.Start();
            Assert.Equal(5, machine.Running.Loop.Node.LogEntries.Bytes / 100_000);
        }

        away.Start();
        _cluster.Until(() => VirtualCluster.Peek(away, "last") == "1");
        Assert.Equal(("1", 23), (VirtualCluster.Peek(away, "first"), away.Running.Keyspace.Revision));
    }

    private void Start(long maxEntryBytes, long maxBacklogBytes = long.MaxValue, ulong catchUpEntries = 10)
    {
        foreach (VirtualMember machine in _cluster.Machines)
        {
            machine.Adjust = options => options with
            {
                MaxEntryBytes = maxEntryBytes,
                MaxBacklogBytes = maxBacklogBytes,
                SnapshotCatchUpEntries = catchUpEntries,
            };
            machine.Start();
        }

        _cluster.Until(() => _cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
    }

    private void Write(int count, int valueSize)
    {
        for (int number = 0; number < count; number++)
        {
            _cluster.Put(_cluster.Leader, "key", new string('v', valueSize));
        }
    }
}
