using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Replication.Background;
using Quorate.Server.Replication;

namespace Quorate.Replication.Tests.Upkeep;

/// <summary>The corruption checks identify members whose data differs from the others' (spec 03 §5.3).</summary>
public sealed class CorruptionTests
{
    [Fact]
    public void The_corruption_checks_raise_no_alarm_if_all_members_have_identical_data()
    {
        VirtualCluster cluster = StartWithKeys();
        Check(cluster, checks => checks.CheckPeriodicallyAsync(CancellationToken.None));
        Compact(cluster, 4);
        Check(cluster, checks => checks.CheckCompactionsAsync(raisesAlarm: true, CancellationToken.None));
        Assert.Empty(cluster.Leader.Running.Alarms);
        Assert.Contains(cluster.Leader.Lines, line => line.Contains("finished peer corruption check", StringComparison.Ordinal));
        Assert.Contains(cluster.Leader.Lines, line =>
            line.Contains("successfully checked hash on whole cluster", StringComparison.Ordinal));
        Assert.Contains(cluster.Leader.Lines, line => line.Contains("finished compaction hash check", StringComparison.Ordinal));
    }

    [Fact]
    public void The_periodic_corruption_check_raises_an_alarm_for_the_follower_whose_data_differs()
    {
        VirtualCluster cluster = StartWithKeys(differs: machine => !machine.Running.IsLeader);
        ulong different = cluster.Machines.First(machine => !machine.Running.IsLeader).Running.Id;
        Check(cluster, checks => checks.CheckPeriodicallyAsync(CancellationToken.None));
        AlarmMember alarm = Assert.Single(cluster.Leader.Running.Alarms);
        Assert.Equal((different, AlarmType.Corrupt), (alarm.MemberID, alarm.Alarm));
    }

    [Fact]
    public void The_compaction_hash_check_raises_an_alarm_for_a_leader_that_differs_from_the_majority()
    {
        VirtualCluster cluster = StartWithKeys(differs: machine => machine.Running.IsLeader);
        Compact(cluster, 4);
        Check(cluster, checks => checks.CheckCompactionsAsync(raisesAlarm: true, CancellationToken.None));
        AlarmMember alarm = Assert.Single(cluster.Leader.Running.Alarms);
        Assert.Equal((cluster.Leader.Running.Id, AlarmType.Corrupt), (alarm.MemberID, alarm.Alarm));
    }

    [Fact]
    public void A_compaction_hash_mismatch_is_logged_even_if_the_corruption_alarm_is_disabled()
    {
        VirtualCluster cluster = StartWithKeys(differs: machine => !machine.Running.IsLeader);
        Compact(cluster, 4);
        cluster.Until(() => cluster.Leader.Running.Cluster.Version is not null);
        Check(cluster, checks => checks.CheckCompactionsAsync(raisesAlarm: false, CancellationToken.None));
        Assert.Empty(cluster.Leader.Running.Alarms);
        Assert.Contains(cluster.Leader.Lines, line => line.Contains("Detected compaction hash mismatch",
            StringComparison.Ordinal));
    }

    /// <summary>
    /// etcd before 3.5.5 does not store compaction hashes. It would hash its whole keyspace each time the leader asks for one.
    /// </summary>
    [Fact]
    public void A_3_5_cluster_skips_the_compaction_hash_check_if_the_corruption_alarm_is_disabled()
    {
        VirtualCluster cluster = StartWithKeys(differs: machine => !machine.Running.IsLeader, version: new Version(3, 5));
        Compact(cluster, 4);
        cluster.Until(() => cluster.Leader.Running.Cluster.Version is not null);
        Check(cluster, checks => checks.CheckCompactionsAsync(raisesAlarm: false, CancellationToken.None));
        Assert.DoesNotContain(cluster.Leader.Lines, line =>
            line.Contains("Detected compaction hash mismatch", StringComparison.Ordinal));
    }

    [Fact]
    public void A_corruption_alarm_in_a_3_5_cluster_has_member_id_zero()
    {
        VirtualCluster cluster = StartWithKeys(differs: machine => !machine.Running.IsLeader, version: new Version(3, 5));
        Check(cluster, checks => checks.CheckPeriodicallyAsync(CancellationToken.None));
        Assert.Equal(0UL, Assert.Single(cluster.Leader.Running.Alarms).MemberID);
    }

    [Fact]
    public void The_initial_corruption_check_fails_on_a_member_whose_data_differs_from_that_of_its_peers()
    {
        VirtualCluster cluster = StartWithKeys(differs: machine => !machine.Running.IsLeader);
        VirtualMember different = cluster.Machines.First(machine => !machine.Running.IsLeader);
        var checks = new CorruptionChecks(different.Running, different);
        BootstrapException error = Assert.Throws<BootstrapException>(() =>
            cluster.Wait(checks.CheckInitiallyAsync(CancellationToken.None)));
        Assert.Equal($"{different.Running.Id:x} found data inconsistency with peers", error.Message);
    }

    /// <summary>
    /// Starts a cluster with some keys. The first member that matches the predicate gets a different value for one key.
    /// </summary>
    private static VirtualCluster StartWithKeys(Func<VirtualMember, bool>? differs = null, Version? version = null)
    {
        var cluster = new VirtualCluster("one", "two", "three");
        foreach (VirtualMember machine in cluster.Machines)
        {
            machine.CompatVersion = version ?? machine.CompatVersion;
            machine.Start();
        }

        cluster.Until(() => cluster.Machines.All(machine => machine.Running.IsReady)
            && cluster.RunningMachines.Any(machine => machine.Running.IsLeader));
        cluster.Put(cluster.Leader, "a", "1");
        cluster.Until(() => cluster.Machines.All(machine => machine.Running.Keyspace.Revision == 2));
        if (differs is not null)
        {
            VirtualMember wrong = cluster.Machines.First(differs);
            foreach (VirtualMember machine in cluster.Machines)
            {
                string value = machine == wrong ? "wrong" : "right";
                machine.Running.Keyspace.Put(new PutRequest
                {
                    Key = ByteString.CopyFromUtf8("b"),
                    Value = ByteString.CopyFromUtf8(value)
                });
            }
        }
        else
        {
            cluster.Put(cluster.Leader, "b", "right");
        }

        cluster.Put(cluster.Leader, "c", "1");
        cluster.Put(cluster.Leader, "c", "2");
        cluster.Until(() => cluster.Machines.All(machine => machine.Running.Keyspace.Revision == 5));
        return cluster;
    }

    private static void Compact(VirtualCluster cluster, long revision)
    {
        cluster.Wait(cluster.Leader.Running.ProposeAsync(
            new InternalRaftRequest { Compaction = new CompactionRequest { Revision = revision } },
                CancellationToken.None).AsTask());
        cluster.Until(() => cluster.Machines.All(machine => machine.Running.Keyspace.CompactionHashes.Count == 1));
    }

    private static void Check(VirtualCluster cluster, Func<CorruptionChecks, Task> check) =>
        cluster.Wait(check(new CorruptionChecks(cluster.Leader.Running, cluster.Leader)));
}
