using Quorate.Protocol;

namespace Quorate.Replication.Tests.Members;

/// <summary>A leader with a slow disk transfers leadership, but not if the disks of all members are equally slow.</summary>
public sealed class SlowDiskTests
{
    [Theory]
    [InlineData(1300)]
    [InlineData(3000)]
    public void Slow_disks_on_all_members_cause_no_election_and_no_failed_write(int milliseconds)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        ulong term = cluster.Leader.Running.Term;
        cluster.Machines.ForEach(machine => SlowDown(cluster, machine, milliseconds));

        for (int write = 0; write < 10; write++)
        {
            cluster.Put(cluster.Leader, "key", $"{write}");
            cluster.RunFor(TimeSpan.FromMilliseconds(170 * write));
        }

        Assert.All(cluster.Machines, machine => Assert.Equal(term, machine.Running.Term));
    }

    [Fact]
    public void Slow_disks_that_always_have_work_are_no_stall()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.Machines.ForEach(machine => SlowDown(cluster, machine, 4000));

        for (int write = 0; write < 100; write++)
        {
            _ = cluster.Propose(cluster[write % 3], "key", "value");
            cluster.RunFor(TimeSpan.FromMilliseconds(300));
            Assert.Empty(cluster.Machines.SelectMany(machine => machine.Running.Stalls));
        }
    }

    [Theory]
    [InlineData(1300, 1300, true)]
    [InlineData(3000, 3000, true)]
    [InlineData(3000, 3000, false)]
    [InlineData(0, 3000, true)]
    [InlineData(0, 3000, false)]
    public void A_new_leader_is_elected_even_if_disk_syncs_exceed_the_election_timeout(int first, int second, bool preVote)
    {
        var cluster = new VirtualCluster("a", "b", "c");
        foreach (VirtualMember machine in cluster.Machines)
        {
            machine.Adjust = options => options with { PreVote = preVote };
            machine.Start();
        }

        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        VirtualMember leader = cluster.Leader;
        VirtualMember[] others = [.. cluster.Machines.Where(machine => machine != leader)];
        SlowDown(cluster, others[0], first);
        SlowDown(cluster, others[1], second);

        leader.Crash();
        cluster.Until(() => others.All(machine => machine.Running.AppliedTerm > 2));

        cluster.Put(cluster.Leader, "key", "value");
        Assert.InRange(cluster.Leader.Running.Term, 3UL, 8UL);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1300)]
    public void A_leader_whose_WAL_hangs_transfers_leadership_to_a_member_with_a_faster_disk(int milliseconds)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember leader = cluster.Leader;
        cluster.Machines.ForEach(machine => SlowDown(cluster, machine, milliseconds));
        leader.MayRun = loop => loop != "log-writer";

        _ = cluster.Propose(leader, "key", "value");

        cluster.Until(() => cluster.Machines.Any(machine => machine != leader && machine.Running.IsLeader));
    }

    [Fact]
    public void A_leader_whose_WAL_hangs_transfers_leadership_promptly_even_if_a_follower_was_recently_down()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember leader = cluster.Leader, follower = cluster.Machines.First(machine => machine != leader);
        follower.Stop();
        cluster.Put(leader, "key", "value");
        cluster.RunFor(TimeSpan.FromSeconds(60));
        follower.Start();
        cluster.RunFor(TimeSpan.FromSeconds(3));
        leader.MayRun = loop => loop != "log-writer";

        _ = cluster.Propose(leader, "key", "value");
        cluster.RunFor(TimeSpan.FromSeconds(2));

        Assert.Contains(cluster.Machines, machine => machine != leader && machine.Running.IsLeader);
    }

    [Fact]
    public void A_leader_with_a_stalled_apply_loop_transfers_leadership_so_that_leases_can_still_expire()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember leader = cluster.Leader, other = cluster.Machines.First(machine => machine != leader);
        leader.MayRun = loop => loop != "applier";

        cluster.Wait(other.Running.ProposeAsync(
            new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = 7, TTL = 3 } }, CancellationToken.None).AsTask());
        cluster.RunFor(TimeSpan.FromSeconds(10));

        Assert.False(leader.Running.IsLeader);
        Assert.False(other.Running.Leases.Exists(7));
    }

    [Fact]
    public void A_leader_keeps_leadership_if_the_apply_loops_of_all_members_are_stalled()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        ulong term = cluster.Leader.Running.Term;
        cluster.Machines.ForEach(machine => machine.MayRun = loop => loop != "applier");

        _ = cluster.Propose(cluster.Leader, "key", "value");
        cluster.RunFor(TimeSpan.FromSeconds(30));

        Assert.All(cluster.Machines, machine => Assert.Equal(term, machine.Running.Term));
    }

    /// <summary>Delays each WAL write of a member by the given time.</summary>
    private static void SlowDown(VirtualCluster cluster, VirtualMember machine, int milliseconds)
    {
        DateTimeOffset? done = null;
        machine.MayRun = loop =>
        {
            if (loop != "log-writer")
            {
                return true;
            }

            done ??= cluster.Time.GetUtcNow().AddMilliseconds(milliseconds);
            done = done <= cluster.Time.GetUtcNow() ? null : done;
            return done is null;
        };
    }
}
