using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Simulation.Disks;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Replication.Tests.Membership;

public sealed class MembershipChangeTests
{
    private static readonly TimeSpan s_untilHealthy = TimeSpan.FromSeconds(6);

    [Fact]
    public void A_newly_added_member_joins_a_three_member_cluster()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.Put(cluster[0], "key", "value");
        cluster.RunFor(s_untilHealthy);
        VirtualMember joiner = cluster.AddMachine("d");
        ClusterMember added = cluster.Wait(cluster[1].Running.AddMemberAsync([joiner.PeerUrl], isLearner: false,
            CancellationToken.None));
        Assert.Equal(MemberIds.OfAddedMember([joiner.PeerUrl], cluster.Time.GetUtcNow()), added.Id);
        joiner.Start(joins: true);
        cluster.Until(() => joiner.Running.IsReady);
        Assert.Equal("value", cluster.Get(joiner, "key"));
        Assert.Equal(added.Id, joiner.Running.Id);
        Assert.All(cluster.Machines, machine => Assert.Equal(["a", "b", "c", "d"],
            machine.Running.Cluster.Sorted.Select(member => member.Name).Order()));
        cluster.Put(joiner, "joined", "yes");
        Assert.Equal("yes", cluster.Get(cluster[0], "joined"));
    }

    [Fact]
    public void A_member_that_is_removed_through_another_dismisses_its_clients_while_it_is_still_listed()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        List<int> listed = [];
        cluster[2].Stop();
        cluster[2].Adjust = options => options with
        {
            ClientPorts = new Ports(() => listed.Add(cluster.Leader.Running.Cluster.Members.Count)),
        };
        cluster[2].Start();
        cluster.RunFor(s_untilHealthy);

        cluster.Wait(cluster[0].Running.RemoveMemberAsync(cluster[2].Running.Id, CancellationToken.None));

        Assert.Equal(3, listed.FirstOrDefault());
    }

    [Fact]
    public void A_member_joins_a_single_member_cluster()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        VirtualMember joiner = cluster.AddMachine("b");
        cluster.Wait(cluster[0].Running.AddMemberAsync([joiner.PeerUrl], isLearner: false, CancellationToken.None));
        joiner.Start(joins: true);
        cluster.Until(() => joiner.Running.IsReady);
        cluster.Put(joiner, "key", "value");
        Assert.Equal("value", cluster.Get(cluster[0], "key"));
        Assert.False(cluster[0].Running.ReadBarrierAsync(CancellationToken.None).IsCompleted);

        joiner.Crash();
        joiner.Start();
        cluster.Until(() => joiner.Running.IsReady);
        Assert.Equal("value", cluster.Get(joiner, "key"));
    }

    /// <summary>If all voters are running, a learner can be added even right after startup.</summary>
    [Fact]
    public void A_learner_cannot_be_added_while_a_voter_is_down()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        ulong id = cluster.Wait(cluster[0].Running.AddMemberAsync(["http://10.0.0.9:2380"], true, CancellationToken.None)).Id;
        cluster.Wait(cluster[0].Running.RemoveMemberAsync(id, CancellationToken.None));

        cluster.Machines.First(machine => !machine.Running.IsLeader).Crash();

        Expect(EtcdErrors.UnhealthyCluster, () => cluster.Wait(
            cluster.Leader.Running.AddMemberAsync(["http://10.0.0.9:2380"], true, CancellationToken.None)));
    }

    [Fact]
    public void A_healthy_voter_cannot_be_removed_while_another_of_the_three_voters_is_unresponsive()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(s_untilHealthy);
        VirtualMember leader = cluster.Leader;
        VirtualMember[] followers = [.. cluster.Machines.Where(machine => machine != leader)];
        followers[0].IgnoresQuestions = true;

        Expect(EtcdErrors.UnhealthyCluster,
            () => cluster.Wait(leader.Running.RemoveMemberAsync(followers[1].Running.Id, CancellationToken.None)));
        cluster.Wait(leader.Running.RemoveMemberAsync(followers[0].Running.Id, CancellationToken.None));
        Assert.Equal(2, leader.Running.Cluster.Members.Count);
    }

    [Fact]
    public void A_leader_whose_two_followers_have_just_crashed_refuses_to_remove_a_follower()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(s_untilHealthy);
        VirtualMember leader = cluster.Leader;
        VirtualMember[] followers = [.. cluster.Machines.Where(machine => machine != leader)];
        ulong returning = followers[0].Running.Id;
        Array.ForEach(followers, follower => follower.Crash());

        Expect(EtcdErrors.UnhealthyCluster,
            () => cluster.Wait(leader.Running.RemoveMemberAsync(returning, CancellationToken.None)));
    }

    [Fact]
    public void The_last_voter_cannot_be_removed_even_without_the_strict_reconfig_check()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        cluster[0].Adjust = options => options with { StrictReconfigCheck = false };
        cluster[0].Crash();
        cluster[0].Start();
        cluster.Until(() => cluster[0].Running.IsReady);
        cluster.Wait(cluster[0].Running.AddMemberAsync(["http://10.0.0.9:2380"], isLearner: true, CancellationToken.None));
        Expect(EtcdErrors.NotEnoughStartedMembers,
            () => cluster.Wait(cluster[0].Running.RemoveMemberAsync(cluster[0].Running.Id, CancellationToken.None)));
        cluster.Put(cluster[0], "key", "value");
        Assert.Equal("value", cluster.Get(cluster[0], "key"));
    }

    [Fact]
    public void A_learner_is_promoted_when_it_has_caught_up()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(s_untilHealthy);
        VirtualMember learner = cluster.AddMachine("d");
        ClusterMember added = cluster.Wait(cluster[0].Running.AddMemberAsync([learner.PeerUrl], isLearner: true,
            CancellationToken.None));
        Assert.True(cluster[1].Running.Cluster.Members[added.Id].IsLearner);
        VirtualMember follower = cluster.Machines.First(machine => machine.Member is { IsLeader: false });
        Expect(EtcdErrors.LearnerNotReady, () => cluster.Wait(
            follower.Running.PromoteMemberAsync(added.Id, null, CancellationToken.None)));
        Expect(EtcdErrors.TooManyLearners,
            () => cluster.Wait(cluster[0].Running.AddMemberAsync(["http://10.0.0.9:2380"], isLearner: true,
                CancellationToken.None)));
        Expect(EtcdErrors.MemberNotLearner, () => cluster.Wait(
            cluster[0].Running.PromoteMemberAsync(cluster[1].Running.Id, null, CancellationToken.None)));
        Expect(EtcdErrors.MemberNotFound, () => cluster.Wait(
            cluster[0].Running.PromoteMemberAsync(99, null, CancellationToken.None)));

        learner.Start(joins: true);
        cluster.Until(() => learner.Running.IsReady);
        Assert.True(learner.Running.IsLearner);
        cluster.Wait(follower.Running.PromoteMemberAsync(added.Id, null, CancellationToken.None));
        cluster.Until(() => !learner.Running.IsLearner);
        Assert.Equal([learner.PeerUrl], follower.Running.Cluster.Members[added.Id].PeerUrls);
    }

    [Fact]
    public void A_removed_member_stops_if_it_knows_the_only_remaining_voter_as_a_learner()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(s_untilHealthy);
        VirtualMember leader = cluster.Leader;
        VirtualMember[] followers = [.. cluster.Machines.Where(machine => machine != leader)];
        VirtualMember last = cluster.AddMachine("d");
        cluster.Wait(leader.Running.AddMemberAsync([last.PeerUrl], isLearner: true, CancellationToken.None));
        last.Start(joins: true);
        cluster.RunFor(s_untilHealthy * 2);
        ulong[] founders = [followers[0].Running.Id, followers[1].Running.Id, leader.Running.Id];
        followers[0].Stop();
        cluster.Wait(leader.Running.PromoteMemberAsync(last.Running.Id, null, CancellationToken.None));
        foreach (ulong id in founders)
        {
            cluster.RunFor(s_untilHealthy);
            cluster.Wait(last.Running.RemoveMemberAsync(id, CancellationToken.None));
        }

        cluster.Until(() => leader.Running.Stopped.IsCompleted && followers[1].Running.Stopped.IsCompleted);
        leader.Forget();
        followers[1].Forget();

        followers[0].Start();
        followers[0].Running.ReportRemoved(reporter: 0);
        cluster.Until(() => followers[0].Running.Stopped.IsCompleted);
        Assert.True(followers[0].Running.WasRemoved);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_removed_member_stops_even_if_the_others_stop_soon_after_the_removal(bool removesLeader)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c", "d");
        cluster.RunFor(s_untilHealthy);
        VirtualMember leaving = cluster.Machines.First(machine => machine.Running.IsLeader == removesLeader);
        cluster.Wait(leaving.Running.RemoveMemberAsync(leaving.Running.Id, CancellationToken.None));
        cluster.RunFor(TimeSpan.FromMilliseconds(200));
        Assert.False(leaving.Running.Stopped.IsCompleted);

        cluster.Machines.FindAll(machine => machine != leaving).ForEach(machine => machine.Crash());
        cluster.RunFor(TimeSpan.FromSeconds(2));

        Assert.True(leaving.Running.Stopped.IsCompleted);
        Assert.DoesNotContain(leaving.Lines, line => line.Contains("waits-for=", StringComparison.Ordinal));
    }

    [Fact]
    public void A_member_that_removes_itself_reports_success_even_if_it_never_hears_of_the_commit()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(s_untilHealthy);
        Member leader = cluster.Leader.Running;
        Member leaving = cluster.Machines.First(machine => !machine.Running.IsLeader).Running;
        ulong committed = leader.CommittedIndex;
        cluster.Loses = message => message.To == leaving.Id && message.Commit > committed;

        Task removal = leaving.RemoveMemberAsync(leaving.Id, CancellationToken.None);
        cluster.Until(() => leader.IsRemoved(leaving.Id));
        leaving.ReportRemoved(reporter: 0);
        cluster.Until(() => removal.IsCompleted);

        Assert.Null(removal.Exception);
        Assert.Equal(committed, leaving.AppliedIndex);
    }

    [Fact]
    public void A_member_that_stops_before_its_own_removal_is_committed_reports_an_error()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(s_untilHealthy);
        VirtualMember leaving = cluster.Machines.First(machine => !machine.Running.IsLeader);
        cluster.Loses = message => message.Type == MessageType.Prop;

        Task removal = leaving.Running.RemoveMemberAsync(leaving.Running.Id, CancellationToken.None);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        leaving.Stop();

        Expect(EtcdErrors.ServerStopped, () => cluster.Wait(removal));
    }

    [Fact]
    public void A_failed_member_does_not_report_its_removal_because_one_Go_peer_does_not_list_it()
    {
        var cluster = new VirtualCluster("a", "b", "c");
        cluster[0].Adjust = options => options with { StrictReconfigCheck = false };
        cluster.Machines.ForEach(machine => machine.Start());
        cluster.RunFor(s_untilHealthy);
        Member failed = cluster[0].Running;
        cluster[1].ImitatesGo = true;
        cluster[1].ReportedMember = member => member.Id == failed.Id ? member with { Id = 1 } : member;

        failed.Fail("database", new IOException("the disk is gone"));
        cluster.Wait(failed.Stopped);

        Expect(EtcdErrors.ServerStopped, () => cluster.Wait(failed.RemoveMemberAsync(failed.Id, CancellationToken.None)));
    }

    /// <summary>The removed member relies on this when it stops.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_member_that_has_applied_a_removal_still_knows_of_it_after_a_power_loss(bool removesLeader)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b");
        cluster.RunFor(s_untilHealthy);
        VirtualMember leaving = cluster.Machines.First(machine => machine.Running.IsLeader == removesLeader);
        VirtualMember staying = cluster.Machines.First(machine => machine != leaving);
        cluster.Loses = message => message.Type == MessageType.TimeoutNow;
        _ = leaving.Running.RemoveMemberAsync(leaving.Running.Id, CancellationToken.None);
        cluster.Until(() => staying.Running.Cluster.Removed.Count == 1);

        staying.Crash(CrashLoss.All);
        leaving.Crash();
        staying.Start();

        cluster.Until(() => staying.Running.IsLeader);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_removed_member_stops_and_the_others_keep_serving(bool removesLeader)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(s_untilHealthy);
        VirtualMember leaving = removesLeader ? cluster.Leader : cluster.Machines.First(machine => !machine.Running.IsLeader);
        ulong id = leaving.Running.Id;
        cluster.Wait(cluster.Leader.Running.RemoveMemberAsync(id, CancellationToken.None));
        Assert.False(leaving.Running.Stopped.IsCompleted);
        cluster.Until(() => leaving.Running.Stopped.IsCompleted);
        Assert.True(leaving.Running.WasRemoved);
        Assert.Equal("the member has been permanently removed from the cluster", cluster.Wait(leaving.Running.Stopped));
        cluster.Machines.Remove(leaving);
        cluster.Until(() => cluster.RunningMachines.Any(machine => machine.Running.IsLeader));
        cluster.Put(cluster[0], "after", "removal");
        Assert.True(cluster[1].Running.IsRemoved(id));
        Expect(EtcdErrors.MemberNotFound, () => cluster.Wait(cluster[0].Running.RemoveMemberAsync(id, CancellationToken.None)));
    }

    [Fact]
    public void Membership_changes_that_could_break_the_quorum_are_rejected()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        Expect(EtcdErrors.UnhealthyCluster, () => cluster.Wait(
            cluster[0].Running.AddMemberAsync(["http://10.0.0.9:2380"], false, CancellationToken.None)));
        cluster.RunFor(s_untilHealthy);
        Expect(EtcdErrors.PeerUrlsExist, () => cluster.Wait(
            cluster[0].Running.AddMemberAsync([cluster[1].PeerUrl], false, CancellationToken.None)));
        VirtualMember down = cluster.Machines.First(machine => !machine.Running.IsLeader);
        ulong downId = down.Running.Id;
        down.Crash();
        ulong healthy = cluster.RunningMachines.First(machine => !machine.Running.IsLeader).Running.Id;
        Expect(EtcdErrors.UnhealthyCluster, () => cluster.Wait(
            cluster.Leader.Running.RemoveMemberAsync(healthy, CancellationToken.None)));
        Expect(EtcdErrors.UnhealthyCluster, () => cluster.Wait(
            cluster.Leader.Running.AddMemberAsync(["http://10.0.0.9:2380"], false, CancellationToken.None)));
        cluster.Wait(cluster.Leader.Running.RemoveMemberAsync(downId, CancellationToken.None));
        Assert.Equal(2, cluster.Leader.Running.Cluster.Members.Count);
    }

    /// <summary>A learner that never started can still be removed.</summary>
    [Fact]
    public void The_only_voter_of_a_cluster_cannot_be_removed()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        Expect(EtcdErrors.NotEnoughStartedMembers, () => cluster.Wait(
            cluster[0].Running.RemoveMemberAsync(cluster[0].Running.Id, CancellationToken.None)));
        ClusterMember learner = cluster.Wait(cluster[0].Running.AddMemberAsync(["http://10.0.0.9:2380"], true,
            CancellationToken.None));
        cluster.Wait(cluster[0].Running.RemoveMemberAsync(learner.Id, CancellationToken.None));
        Assert.Single(cluster[0].Running.Cluster.Members);
    }

    [Fact]
    public void Member_removal_checks_the_quorum_before_it_checks_that_the_member_exists()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        Expect(EtcdErrors.MemberNotFound, () => cluster.Wait(cluster[0].Running.RemoveMemberAsync(99, CancellationToken.None)));
        cluster.Wait(cluster[0].Running.AddMemberAsync(["http://10.0.0.9:2380"], isLearner: false, CancellationToken.None));
        Expect(EtcdErrors.NotEnoughStartedMembers, () => cluster.Wait(
            cluster[0].Running.RemoveMemberAsync(99, CancellationToken.None)));
    }

    [Fact]
    public void A_member_update_does_not_validate_the_syntax_of_peer_urls()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        ulong id = cluster[2].Running.Id;
        cluster.Wait(cluster[0].Running.UpdateMemberAsync(id, ["not a url"], CancellationToken.None));
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.All(cluster.Machines, machine => Assert.Equal(["not a url"], machine.Running.Cluster.Members[id].PeerUrls));
        Assert.Equal("c", cluster[0].Running.Cluster.Members[id].Name);
        Expect(EtcdErrors.PeerUrlsExist, () => cluster.Wait(
            cluster[0].Running.UpdateMemberAsync(id, [cluster[0].PeerUrl], CancellationToken.None)));
        Expect(EtcdErrors.MemberNotFound, () => cluster.Wait(
            cluster[0].Running.UpdateMemberAsync(12, ["http://10.0.0.9:1"], CancellationToken.None)));
    }

    [Fact]
    public void Concurrent_MemberUpdate_requests_are_all_applied()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        Task[] changes = [.. cluster.Machines.Select(machine => cluster[0].Running.UpdateMemberAsync(
            machine.Running.Id, [machine.PeerUrl, machine.PeerUrl + "1"], CancellationToken.None))];
        cluster.Wait(Task.WhenAll(changes));
        Assert.All(cluster[0].Running.Cluster.Sorted, member => Assert.Equal(2, member.PeerUrls.Count));
    }

    /// <summary>The cluster version is lowered as soon as the downgrade is enabled.</summary>
    [Fact]
    public void A_downgrade_ends_when_all_members_run_the_target_version()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.Wait(cluster[0].Running.ProposeAsync(
            new InternalRaftRequest
            {
                DowngradeInfoSet = new Protocol.Membership.DowngradeInfoSetRequest
                {
                    Enabled = true,
                    Ver = "3.6.0"
                }
            },
            CancellationToken.None).AsTask());
        cluster.Until(() => cluster[0].Running.Cluster.Version == new Version(3, 6));
        Assert.Equal(new Version(3, 6), cluster[0].Running.Cluster.DowngradeTarget);
        foreach (VirtualMember machine in cluster.Machines)
        {
            machine.Stop();
            machine.CompatVersion = new Version(3, 6);
            machine.Start();
            cluster.Until(() => machine.Running.IsReady);
        }

        cluster.Until(() => cluster[0].Running.Cluster.DowngradeTarget is null);
        Assert.Equal(new Version(3, 6), cluster[0].Running.Cluster.Version);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public void After_a_file_error_only_a_majority_of_Go_members_proves_a_removal(int omitting, bool isRemoved)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        ulong id = cluster[2].Running.Id;
        foreach (VirtualMember peer in cluster.Machines[..omitting])
        {
            (peer.ImitatesGo, peer.ReportedMember) = (true, each => each.Id == id ? each with { Id = 1 } : each);
        }

        cluster[2].Running.Fail("log", new IOException("input/output error"));
        cluster.Wait(cluster[2].Running.Stopped);

        Assert.Equal(isRemoved, cluster[2].Running.WasRemoved);
    }

    private static void Expect(EtcdException expected, Action action)
    {
        EtcdException error = Assert.Throws<EtcdException>(action);
        Assert.Equal((expected.Code, expected.Message), (error.Code, error.Message));
    }

    private sealed class Ports(Action dismissed) : IClientPorts
    {
        public Task AnswerProbesAsync() => Task.CompletedTask;

        public Task DismissAsync()
        {
            dismissed();
            return Task.CompletedTask;
        }

        public void Recall()
        {
        }
    }
}
