using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// A member that has lost its data directory must not rejoin under its old member id. Quorate's lineage id (<see
/// cref="Lineage"/>) distinguishes clusters that were created separately but have the same cluster id.
/// </summary>
public sealed class LostDiskTests
{
    /// <summary>
    /// Also checks that the wiped member exits with "has already been bootstrapped" as soon as one of its peers starts.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_wiped_member_never_votes_even_if_it_starts_while_its_peers_are_down(bool restartsWhilePeersAreDown)
    {
        (VirtualCluster cluster, VirtualMember leader, VirtualMember wiped, VirtualMember lagging) = LoseOneOfTwoCopies();
        wiped.Start();
        cluster.RunFor(TimeSpan.FromSeconds(3));
        if (restartsWhilePeersAreDown)
        {
            wiped.Crash();
            wiped.Start();
        }

        lagging.Start();
        cluster.Until(() => wiped.Running.Stopped.IsCompleted);

        var refusal = Assert.IsType<BootstrapException>(wiped.Running.Failure);
        Assert.Equal($"member {wiped.Running.Id:x} has already been bootstrapped", refusal.Message);
        Assert.Contains("still runs on another host, leave it alone", refusal.Advice, StringComparison.Ordinal);
        Assert.DoesNotContain("member remove", refusal.Advice, StringComparison.Ordinal);
        Assert.DoesNotContain(wiped.Sent, message => message.Type is MessageType.PreVoteResp or MessageType.VoteResp);
        wiped.Forget();
        leader.Start();
        cluster.Until(() => lagging.Running.IsReady);
        Assert.Equal("acknowledged", cluster.Get(lagging, "key"));
    }

    [Fact]
    public void A_member_that_lost_its_data_cannot_join_under_its_old_id()
    {
        (_, _, VirtualMember wiped, VirtualMember lagging) = LoseOneOfTwoCopies();
        lagging.Start();

        BootstrapException refusal = Assert.Throws<BootstrapException>(() => wiped.Start(joins: true));

        Assert.EndsWith("has already been bootstrapped", refusal.Message, StringComparison.Ordinal);
        Assert.Contains("etcdctl member remove", refusal.Advice, StringComparison.Ordinal);
    }

    /// <summary>The peer has not yet applied the entry in which the wiped member published its attributes.</summary>
    [Fact]
    public void A_wiped_member_fails_to_start_even_if_its_only_running_peer_lags_in_applying_entries()
    {
        var cluster = new VirtualCluster("a", "b", "c");
        cluster[0].Start();
        cluster[1].Start();
        cluster.Until(() => cluster[0].Running.IsReady && cluster[1].Running.IsReady);
        VirtualMember witness = cluster.RunningMachines.Single(machine => !machine.Running.IsLeader);
        witness.MayRun = loop => loop != "applier";
        cluster[2].Start();
        cluster.Until(() => cluster[2].Running.IsReady);
        cluster.Leader.Crash();
        cluster[2].Wipe();

        cluster[2].Start();
        cluster.Until(() => cluster[2].Running.Stopped.IsCompleted);

        Assert.IsType<BootstrapException>(cluster[2].Running.Failure);
    }

    [Fact]
    public void A_member_listed_in_the_initial_cluster_can_start_for_the_first_time_after_its_peers_have_lost_quorum()
    {
        var cluster = new VirtualCluster("a", "b", "c");
        cluster[0].Start();
        cluster[1].Start();
        cluster.Until(() => cluster[0].Running.IsReady && cluster[1].Running.IsReady);
        cluster.Put(cluster[1], "key", "value");
        cluster[0].Crash();

        cluster[2].Start();
        cluster.Until(() => cluster[2].Running.IsReady);

        Assert.Equal("value", cluster.Get(cluster[2], "key"));
    }

    [Fact]
    public void Members_can_tell_their_cluster_from_one_that_was_recreated_with_the_same_cluster_id()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        Lineage first = Assert.Single(cluster.Machines.Select(machine => machine.Running.Lineage).Distinct())!;
        Assert.True(first.IsComplete);
        cluster[0].Crash();
        cluster[0].Start();
        Assert.Equal(first, cluster[0].Running.Lineage);

        cluster.Machines.ForEach(machine => machine.Wipe());
        cluster.Machines.ForEach(machine => machine.Start());
        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady));

        Assert.All(cluster.Machines, machine => Assert.True(Lineage.Differ(first, machine.Running.Lineage)));
    }

    /// <summary>Quorate's extra cluster identifier, the lineage id, distinguishes clusters with the same cluster id.</summary>
    [Fact]
    public void A_follower_that_has_lost_Quorates_extra_cluster_identifier_gets_it_from_the_leader()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember follower = cluster.Machines.First(machine => !machine.Running.IsLeader);
        follower.Stop();
        follower.Disk.Mount().Delete("/data/member/history");

        follower.Start();
        Assert.Null(follower.Running.Lineage);

        cluster.Until(() => follower.Running.Lineage == cluster.Leader.Running.Lineage);
    }

    /// <summary>
    /// Quorate's extra cluster identifier, the lineage id, distinguishes clusters with the same cluster id. If the lineage id
    /// files are missing, the members derive a replacement id. They first wait until all members are running, because a stopped
    /// member might still have the original lineage id.
    /// </summary>
    [Fact]
    public void Members_derive_Quorates_extra_cluster_identifier_from_etcds_cluster_id_if_all_of_them_have_lost_it()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.Machines.ForEach(machine => machine.Crash(Simulation.Disks.CrashLoss.None));
        cluster.Machines.ForEach(machine => machine.Disk.Mount().Delete("/data/member/history"));
        cluster[0].Start();
        cluster[1].Start();
        cluster.RunFor(TimeSpan.FromSeconds(30));
        Assert.All(cluster.RunningMachines, machine => Assert.Null(machine.Running.Lineage));

        cluster[2].Start();
        cluster.RunFor(TimeSpan.FromSeconds(11));

        Assert.All(cluster.Machines,
            machine => Assert.Equal(Lineage.Inherited(machine.Running.ClusterId), machine.Running.Lineage));
    }

    /// <summary>Quorate's extra cluster identifier, the lineage id, distinguishes clusters with the same cluster id.</summary>
    [Fact]
    public void A_leader_that_has_lost_Quorates_extra_cluster_identifier_gets_it_from_a_follower()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        Lineage? kept = cluster[2].Running.Lineage;
        cluster.Machines.ForEach(machine => machine.Crash(Simulation.Disks.CrashLoss.None));
        foreach (VirtualMember machine in cluster.Machines[..2])
        {
            machine.Disk.Mount().Delete("/data/member/history");
            machine.Start();
        }

        cluster.RunFor(TimeSpan.FromSeconds(10));
        cluster[2].Start();
        cluster.RunFor(TimeSpan.FromSeconds(11));

        Assert.NotNull(kept);
        Assert.All(cluster.Machines, machine => Assert.Equal(kept, machine.Running.Lineage));
    }

    /// <summary>
    /// Returns a cluster with all members down. Two members have acknowledged a write, and one of the two has lost its data.
    /// </summary>
    private static (VirtualCluster, VirtualMember Leader, VirtualMember Wiped, VirtualMember Lagging) LoseOneOfTwoCopies()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember leader = cluster.Leader;
        VirtualMember[] others = [.. cluster.Machines.Where(machine => machine != leader)];
        others[1].Stop();
        cluster.Put(leader, "key", "acknowledged");
        leader.Crash();
        others[0].Wipe();
        return (cluster, leader, others[0], others[1]);
    }
}
