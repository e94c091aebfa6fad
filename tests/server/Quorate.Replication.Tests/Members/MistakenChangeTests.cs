using Quorate.Protocol;
using Quorate.Replication.Membership;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Replication.Tests.Members;

/// <summary>Tests membership changes that are badly timed or based on wrong information.</summary>
public sealed class MistakenChangeTests
{
    [Fact]
    public void A_linearizable_read_sees_a_write_that_another_member_acknowledged_while_being_removed()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b");
        cluster.RunFor(TimeSpan.FromSeconds(6));
        VirtualMember leader = cluster.Leader, leaving = cluster.Machines.Single(machine => machine != leader);
        leader.MayRun = loop => loop != "applier";
        leaving.MayRun = loop => loop != "applier";
        _ = leader.Running.RemoveMemberAsync(leaving.Running.Id, CancellationToken.None);
        cluster.Settle();
        Task<object> put = cluster.Propose(leaving, "key", "acknowledged");
        cluster.Settle();
        leaving.MayRun = null;
        cluster.Wait(put);

        // Let the leader apply the member removal, then pause its apply loop before the put.
        leader.MayRun = loop => loop != "applier" || leader.Running.Cluster.Members.Count == 2;
        cluster.Settle();
        Assert.Null(VirtualCluster.Peek(leader, "key"));
        Task read = leader.Running.ReadBarrierAsync(CancellationToken.None).AsTask();
        cluster.Settle();
        Assert.False(read.IsCompleted);

        leader.MayRun = null;
        cluster.Wait(read);
        Assert.Equal("acknowledged", VirtualCluster.Peek(leader, "key"));
    }

    [Fact]
    public void A_member_keeps_running_if_it_is_told_that_it_was_removed_but_no_peer_confirms_the_removal()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");

        cluster.Machines.ForEach(machine => machine.Running.ReportRemoved(reporter: 0));
        cluster.RunFor(TimeSpan.FromSeconds(2));

        Assert.All(cluster.Machines, machine => cluster.Put(machine, "key", machine.Name));
    }

    /// <summary>The list of a Go member that has yet to apply an addition looks like one after the removal.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_list_of_a_Go_member_confirms_only_a_removal_that_it_has_reported_itself(bool hasReported)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        Member member = cluster[0].Running;
        (cluster[1].ImitatesGo, cluster[1].ReportedMember) = (true, each => each.Id == member.Id ? each with { Id = 1 } : each);

        member.ReportRemoved(cluster[2].Running.Id);
        member.ReportRemoved(cluster[hasReported ? 1 : 2].Running.Id);
        cluster.RunFor(TimeSpan.FromSeconds(2));

        Assert.Equal(hasReported, cluster[0].Lines.Exists(line => line.Contains("member was removed", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("is down", "does not respond")]
    [InlineData("has a disk that hangs", "does not keep up")]
    public void A_nearly_caught_up_learner_is_not_promoted_if_it_is_down_or_stalled(string state, string advice)
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        VirtualMember learner = cluster.AddMachine("b");
        ClusterMember added = cluster.Wait(cluster[0].Running.AddMemberAsync([learner.PeerUrl], true, CancellationToken.None));
        learner.Start(joins: true);
        for (int write = 0; write < 50; write++)
        {
            cluster.Put(cluster[0], "key", "before");
        }

        cluster.Until(() => learner.Running.IsReady && learner.Running.AppliedIndex == cluster[0].Running.AppliedIndex);
        learner.MayRun = loop => loop != "log-writer";
        if (state == "is down")
        {
            learner.Crash();
        }

        cluster.Put(cluster[0], "key", "meanwhile");
        EtcdException refusal = Assert.Throws<EtcdException>(() =>
            cluster.Wait(cluster[0].Running.PromoteMemberAsync(added.Id, null, CancellationToken.None)));

        Assert.Equal(EtcdErrors.LearnerNotReady.Message, refusal.Message);
        Assert.Contains($"member b ({added.HexId}) at {learner.PeerUrl} {advice}", refusal.Advice, StringComparison.Ordinal);
        cluster.Put(cluster[0], "key", "after");
    }
}
