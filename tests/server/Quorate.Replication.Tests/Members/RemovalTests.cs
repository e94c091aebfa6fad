using Quorate.Raft;
using Quorate.Simulation.Disks;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// A member that was removed stays until the others can do without its vote. Of two members the leader is removed, and the other
/// one crashes when it has stored the removal, but not that it is committed.
/// </summary>
public sealed class RemovalTests
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b");
    private readonly VirtualMember _removed;
    private readonly VirtualMember _remaining;

    public RemovalTests()
    {
        _removed = _cluster.Leader;
        _remaining = _cluster.Machines.First(machine => machine != _removed);
        _cluster.Put(_removed, "key", "value");
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        ulong removal = ulong.MaxValue;
        _cluster.Loses = message =>
        {
            removal = message.Entries.Where(entry => entry.Type == EntryType.ConfChange).Select(entry =>
                entry.Index).Append(removal).Min();
            return message.Type == MessageType.TimeoutNow || message.Commit >= removal;
        };
        _ = _removed.Running.RemoveMemberAsync(_removed.Running.Id, CancellationToken.None);
        _ = _cluster.Propose(_removed, "late", "value");
        _cluster.Until(() => _removed.Running.Cluster.Removed.Count == 1);
        _remaining.Crash(CrashLoss.None);
        _cluster.Loses = null;
    }

    [Fact]
    public void It_gives_its_vote_to_who_does_not_know_of_the_removal_and_ends_then()
    {
        _cluster.RunFor(TimeSpan.FromMinutes(5));
        Assert.False(_removed.Running.Stopped.IsCompleted);
        Assert.Contains(_removed.Lines, line => line.Contains("waits-for=", StringComparison.Ordinal)
            && line.Contains(_remaining.PeerUrl, StringComparison.Ordinal));
        ExpectTheOtherToGoOn();
    }

    [Fact]
    public void It_does_so_after_a_restart_too()
    {
        _removed.Crash();
        _removed.Start();
        _cluster.RunFor(TimeSpan.FromMinutes(5));
        Assert.False(_removed.Running.Stopped.IsCompleted);
        ExpectTheOtherToGoOn();
    }

    [Fact]
    public void It_does_not_wait_for_ever()
    {
        _removed.Lines.Clear();
        for (int minute = 0; minute < 61; minute++)
        {
            _cluster.RunFor(TimeSpan.FromMinutes(1));
        }

        Assert.True(_removed.Running.Stopped.IsCompleted);
        Assert.Contains(_removed.Lines, line => line.Contains("keep the data-dir", StringComparison.Ordinal));
    }

    private void ExpectTheOtherToGoOn()
    {
        _remaining.Start();
        _cluster.Until(() => _remaining.Running.IsLeader && _removed.Running.Stopped.IsCompleted);
        Assert.True(_removed.Running.WasRemoved);
        Assert.Equal("value", _cluster.Get(_remaining, "key"));
        _cluster.Put(_remaining, "key", "another");
    }
}
