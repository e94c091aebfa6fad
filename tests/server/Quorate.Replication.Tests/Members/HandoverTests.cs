using Quorate.Replication.Membership;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// Raft drops proposals in some states, such as during a leadership transfer. A client whose proposal is dropped must not have to
/// wait for the full request timeout.
/// </summary>
public sealed class HandoverTests
{
    private static readonly TimeSpan s_untilHealthy = TimeSpan.FromSeconds(6);
    private static readonly TimeSpan s_soon = TimeSpan.FromMilliseconds(500);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_stopping_leader_passes_over_a_follower_that_lags(int lagging)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember[] followers = [.. cluster.Machines.Where(machine => !machine.Running.IsLeader)];
        followers[lagging].MayRun = loop => loop != "log-writer";
        cluster.Write(1);

        _ = cluster.Leader.Running.HandOverAsync(CancellationToken.None);
        cluster.Settle();

        Assert.Same(followers[1 - lagging], cluster.Leader);
    }

    [Fact]
    public void Writes_through_any_member_succeed_during_a_leadership_transfer()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        for (int round = 0; round < 10; round++)
        {
            VirtualMember target = cluster.Machines.First(machine => !machine.Running.IsLeader);
            DateTimeOffset start = cluster.Time.GetUtcNow();
            Task[] work =
            [
                cluster.Leader.Running.MoveLeaderAsync(target.Running.Id, CancellationToken.None),
                .. cluster.Machines.Select(machine => cluster.Propose(machine, $"{machine.Name}{round}", "value")),
            ];
            cluster.Wait(Task.WhenAll(work));
            Assert.InRange(cluster.Time.GetUtcNow() - start, TimeSpan.Zero, s_soon);
            Assert.True(target.Running.IsLeader);
        }
    }

    [Fact]
    public void A_leader_transfers_leadership_before_its_own_removal()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(s_untilHealthy);
        VirtualMember leaving = cluster.Leader, other = cluster.Machines.First(machine => machine != leaving);
        DateTimeOffset start = cluster.Time.GetUtcNow();
        cluster.Wait(other.Running.RemoveMemberAsync(leaving.Running.Id, CancellationToken.None));
        Assert.False(leaving.Running.IsLeader);
        cluster.Put(other, "after", "removal");
        Assert.InRange(cluster.Time.GetUtcNow() - start, TimeSpan.Zero, s_soon);
        cluster.Until(() => leaving.Running.Stopped.IsCompleted);
    }

    [Fact]
    public void Concurrent_membership_changes_through_different_members_all_succeed()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(s_untilHealthy);
        DateTimeOffset start = cluster.Time.GetUtcNow();
        Task<ClusterMember>[] additions = [.. cluster.Machines.Take(2).Select((machine, number) =>
            machine.Running.AddMemberAsync([$"http://10.0.1.{number}:2380"], isLearner: false, CancellationToken.None))];
        cluster.Wait(Task.WhenAll(additions));
        Assert.InRange(cluster.Time.GetUtcNow() - start, TimeSpan.Zero, s_soon);
        Assert.Equal(5, cluster[0].Running.Cluster.Members.Count);
    }

    [Fact]
    public void A_member_that_is_removed_and_added_again_within_one_second_gets_a_new_id()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(s_untilHealthy);
        ClusterMember first =
            cluster.Wait(cluster[0].Running.AddMemberAsync(["http://10.0.0.9:2380"], isLearner: true, CancellationToken.None));
        cluster.Wait(cluster[0].Running.RemoveMemberAsync(first.Id, CancellationToken.None));
        ClusterMember second =
            cluster.Wait(cluster[0].Running.AddMemberAsync(["http://10.0.0.9:2380"], isLearner: true, CancellationToken.None));
        Assert.NotEqual(first.Id, second.Id);
        Assert.Contains(second.Id, cluster[0].Running.Cluster.Members.Keys);
    }

    [Fact]
    public void A_write_forwarded_to_a_failed_Go_etcd_leader_times_out_soon_after_the_next_election()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember leader = cluster.Leader, follower = cluster.Machines.First(machine => machine != leader);
        (leader.ImitatesGo, leader.IsConnected) = (true, false);
        Task<object> lost = cluster.Propose(follower, "lost", "value");
        DateTimeOffset start = cluster.Time.GetUtcNow();
        EtcdException error = Assert.Throws<EtcdException>(() => cluster.Wait(lost));
        Assert.Equal("etcdserver: request timed out, possibly due to previous leader failure", error.Message);
        Assert.InRange(cluster.Time.GetUtcNow() - start, TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(2.5));
        cluster.Put(follower, "next", "value");
    }
}
