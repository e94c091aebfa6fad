using Quorate.Replication.Membership;
using Quorate.Replication.Running;

namespace Quorate.Replication.Tests.Members;

/// <summary>Tests recovery by a start with --force-new-cluster.</summary>
public sealed class ForcedRecoveryTests
{
    [Fact]
    public void Force_new_cluster_keeps_the_last_write_that_a_single_member_cluster_accepted_before_crashing()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        cluster.Put(cluster[0], "key", "last");
        Force(cluster, cluster[0]);
        Assert.Equal("last", cluster.Get(cluster[0], "key"));
    }

    [Fact]
    public void Force_new_cluster_keeps_an_acknowledged_write_that_the_follower_did_not_know_was_committed()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b");
        VirtualMember leader = cluster.Leader, follower = cluster.Machines.Single(machine => machine != leader);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        ulong commit = leader.Sent.Max(message => message.Commit);
        cluster.Loses = message => message.From == leader.Running.Id && message.Commit > commit;
        cluster.Put(leader, "key", "acknowledged");
        Assert.Null(VirtualCluster.Peek(follower, "key"));
        cluster.Loses = null;
        Force(cluster, follower);
        Assert.Equal("acknowledged", cluster.Get(follower, "key"));
    }

    [Fact]
    public void Force_new_cluster_on_a_learner_makes_it_the_only_voter()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        VirtualMember learner = cluster.AddMachine("b");
        cluster.Wait(cluster[0].Running.AddMemberAsync([learner.PeerUrl], isLearner: true, default));
        learner.Start(joins: true);
        cluster.Put(cluster[0], "key", "value");
        cluster.Until(() => VirtualCluster.Peek(learner, "key") is not null);
        Force(cluster, learner);
        Assert.Equal("value", cluster.Get(learner, "key"));
    }

    [Fact]
    public void Force_new_cluster_also_removes_a_member_whose_addition_was_not_committed()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(TimeSpan.FromSeconds(6));
        VirtualMember leader = cluster.Leader;
        cluster.Loses = _ => true;
        _ = leader.Running.AddMemberAsync(["http://10.0.0.9:2380"], isLearner: false, default);
        cluster.Settle();
        Force(cluster, leader);
        Assert.Equal(3, leader.Running.Cluster.Removed.Count);
    }

    [Fact]
    public void Force_new_cluster_keeps_the_advertised_peer_URL_of_a_member_whose_log_is_empty()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        VirtualMember joining = cluster.AddMachine("b");
        cluster.Wait(cluster[0].Running.AddMemberAsync([joining.PeerUrl], isLearner: true, default));
        cluster.Loses = _ => true;
        joining.Start(joins: true);
        Force(cluster, joining);
        Assert.Equal([joining.PeerUrl], joining.Running.Cluster.Sorted[0].PeerUrls);
    }

    /// <summary>Also checks that two uses of --force-new-cluster are recorded as two different clusters.</summary>
    [Fact]
    public void Force_new_cluster_records_in_the_data_directory_that_the_new_cluster_replaces_the_original_one()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b");
        cluster.Machines.ForEach(machine => machine.Crash());
        var lost = new Lineage(LineageOrigin.Founded, 0, 7);
        LineageOf(cluster[0]).Write(lost);
        Force(cluster, cluster[0]);
        Lineage first = LineageOf(cluster[0]).Read()!;
        Assert.True(first.Replaces(lost));

        Force(cluster, cluster[0]);
        Lineage second = LineageOf(cluster[0]).Read()!;
        Assert.True(second.Replaces(lost));
        Assert.True(Lineage.Differ(first, second));
    }

    /// <summary>
    /// A member is removed, and a new member takes over its address. Then the removed member is started with --force-new-cluster.
    /// The other members cannot tell whether the operator intended this, so they stop. A stopped member can be restarted, but two
    /// clusters that both accept writes cannot be merged.
    /// </summary>
    [Fact]
    public void Force_new_cluster_on_a_removed_member_makes_the_members_of_the_original_cluster_stop()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(TimeSpan.FromSeconds(1));
        VirtualMember removed = cluster[0];
        ulong id = removed.Running.Id;
        removed.Crash();
        cluster.RunFor(TimeSpan.FromSeconds(10));
        cluster.Wait(cluster.Leader.Running.RemoveMemberAsync(id, default));
        var successor = new VirtualMember(cluster, "a", 1);
        cluster.Machines.Add(successor);
        cluster.Wait(cluster.Leader.Running.AddMemberAsync([successor.PeerUrl], isLearner: false, default));
        successor.Start(joins: true);
        cluster.Until(() => successor.Running.IsReady);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Force(cluster, removed);

        cluster[1].Start();
        Member old = cluster[1].Running;
        cluster.RunFor(TimeSpan.FromSeconds(1));
        old.ReportRemoved(reporter: 0);
        cluster.Until(() => old.Stopped.IsCompleted);

        Assert.True(old.WasRemoved);
    }

    private static LineageFile LineageOf(VirtualMember machine)
    {
        MemberOptions options = machine.Options(joins: false);
        return new LineageFile(options.Files, $"{options.DataDirectory}/member");
    }

    /// <summary>Crashes all members, restarts one with --force-new-cluster, and checks that it accepts writes.</summary>
    private static void Force(VirtualCluster cluster, VirtualMember machine)
    {
        cluster.RunningMachines.ToList().ForEach(running => running.Crash());
        var random = new Random(machine.Lines.Count);
        machine.Adjust = options => options with
        {
            ForceNewCluster = true,
            Random = random,
        };
        machine.Start();
        cluster.Until(() => machine.Running.IsReady);
        Assert.False(Assert.Single(machine.Running.Cluster.Sorted).IsLearner);
        cluster.Put(machine, "after", "1");
    }
}
