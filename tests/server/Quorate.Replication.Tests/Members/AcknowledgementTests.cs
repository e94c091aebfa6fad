using Quorate.Raft;
using Quorate.Raft.Messages;

namespace Quorate.Replication.Tests.Members;

/// <summary>A follower does not respond to an append that only advances the commit index.</summary>
public sealed class AcknowledgementTests
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");

    [Fact]
    public void A_follower_sends_exactly_one_MsgAppResp_for_a_put()
    {
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        VirtualMember follower = _cluster.Machines.First(machine => machine != _cluster.Leader);
        follower.Sent.Clear();
        _cluster.Put(_cluster.Leader, "key", "1");
        Assert.Equal("1", VirtualCluster.Peek(follower, "key"));
        Assert.Single(follower.Sent, message => message.Type == MessageType.AppResp);
    }

    [Fact]
    public void A_follower_resends_a_lost_MsgAppResp_after_a_heartbeat()
    {
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        ulong follower = _cluster.Machines.First(machine => machine != _cluster.Leader).Running.Id;
        _cluster.Loses = message => message.Type == MessageType.AppResp && message.From == follower;
        _cluster.Put(_cluster.Leader, "key", "1");
        RaftNode leader = _cluster.Leader.Running.Loop.Node;
        Assert.True(leader.Status().Progress[follower].Match < leader.LogEntries.LastIndex);
        _cluster.Loses = null;
        _cluster.RunFor(TimeSpan.FromMilliseconds(200));
        Assert.Equal(leader.LogEntries.LastIndex, leader.Status().Progress[follower].Match);
    }
}
