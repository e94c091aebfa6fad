using Quorate.Raft.Messages;
using Quorate.Simulation.Disks;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// A removed member keeps running until the others no longer need its vote. These tests remove the leader of a two-member
/// cluster. The follower crashes after it has appended the removal to its log, but before it learns that the entry is committed.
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
    public void A_removed_member_keeps_voting_until_the_remaining_member_commits_the_removal()
    {
        _cluster.RunFor(TimeSpan.FromMinutes(5));
        Assert.False(_removed.Running.Stopped.IsCompleted);
        Assert.Contains(_removed.Lines, line => line.Contains("waits-for=", StringComparison.Ordinal)
            && line.Contains(_remaining.PeerUrl, StringComparison.Ordinal));
        AssertRemainingMemberRecovers();
    }

    [Fact]
    public void A_removed_member_whose_vote_is_still_needed_keeps_voting_after_it_restarts()
    {
        _removed.Crash();
        _removed.Start();
        _cluster.RunFor(TimeSpan.FromMinutes(5));
        Assert.False(_removed.Running.Stopped.IsCompleted);
        AssertRemainingMemberRecovers();
    }

    [Fact]
    public void A_removed_member_stops_after_an_hour_if_the_remaining_member_stays_down()
    {
        _removed.Lines.Clear();
        for (int minute = 0; minute < 61; minute++)
        {
            _cluster.RunFor(TimeSpan.FromMinutes(1));
        }

        Assert.True(_removed.Running.Stopped.IsCompleted);
        Assert.Contains(_removed.Lines, line => line.Contains("keep the data-dir", StringComparison.Ordinal));
    }

    private void AssertRemainingMemberRecovers()
    {
        _remaining.Start();
        _cluster.Until(() => _remaining.Running.IsLeader && _removed.Running.Stopped.IsCompleted);
        Assert.True(_removed.Running.WasRemoved);
        Assert.Equal("value", _cluster.Get(_remaining, "key"));
        _cluster.Put(_remaining, "key", "another");
    }
}
