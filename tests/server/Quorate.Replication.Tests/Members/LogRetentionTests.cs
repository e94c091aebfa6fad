namespace Quorate.Replication.Tests.Members;

/// <summary>
/// The leader keeps Raft entries in memory for a lagging follower as long as sending them is cheaper than sending a snapshot.
/// </summary>
public sealed class LogRetentionTests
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
        Assert.InRange(_cluster.Leader.Running.Loop.Node.LogEntries.Bytes, 4 << 20, 21 << 20);
        _cluster.RunFor(TimeSpan.FromMinutes(1));
        Assert.All(_cluster.Machines, machine => Assert.InRange(machine.Running.Loop.Node.LogEntries.Bytes, 1, 2 << 20));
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

    private void Start(long maxEntryBytes, long maxBacklogBytes = long.MaxValue)
    {
        foreach (VirtualMember machine in _cluster.Machines)
        {
            machine.Adjust = options => options with
            {
                MaxEntryBytes = maxEntryBytes,
                MaxBacklogBytes = maxBacklogBytes,
                SnapshotCatchUpEntries = 10,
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
