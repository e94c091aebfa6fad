using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Replication.Tests.Members;

namespace Quorate.Replication.Tests.Upkeep;

/// <summary>
/// Tests cases in which a member's KV hash differs from the majority's, although all members have the same keys. None of these
/// cases may raise a corruption alarm. The simulator also tests this with random faults.
/// </summary>
public sealed class FalseDivergenceTests
{
    [Theory]
    [InlineData(4)]
    [InlineData(7)]
    public void Peers_that_have_not_applied_a_compaction_yet_cause_no_corruption_alarm(int minor)
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2", machine => machine.CompatVersion = new Version(3, minor));
        cluster.MoveLeader(cluster[0]);
        cluster.Write(20);
        cluster[1].MayRun = cluster[2].MayRun = loop => loop != "applier";
        cluster.Compact(30);
        cluster.Write(5);
        cluster.RunFor(TimeSpan.FromMinutes(2));
        cluster[1].MayRun = cluster[2].MayRun = null;
        AssertNoAlarm(cluster);
    }

    [Fact]
    public void A_member_that_lags_in_applying_entries_raises_no_corruption_alarm()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.MoveLeader(cluster[1]);
        cluster[0].MayRun = loop => loop != "applier";
        cluster.Write(5);
        cluster.RunFor(TimeSpan.FromMinutes(2));
        cluster[0].MayRun = null;
        AssertNoAlarm(cluster);
    }

    /// <summary>
    /// A peer can answer a HashKV request with an old revision if the peer has just installed a snapshot or restarted.
    /// </summary>
    [Fact]
    public void Peers_that_report_a_wrong_hash_only_intermittently_never_cause_a_corruption_alarm()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        foreach (VirtualMember go in cluster.Machines.Skip(1))
        {
            int rounds = 0;
            go.ReportedHash = hash =>
            {
                rounds++;
                return rounds % 3 == 0 ? hash : hash with { Revision = 7, Hash = 1 };
            };
        }

        AssertNoAlarm(cluster);
    }

    [Fact]
    public void The_divergence_check_ignores_HashKV_results_for_exactly_the_compacted_revision()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.Compact(21);
        ReportOtherHashes(cluster);
        AssertNoAlarm(cluster);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_divergence_check_ignores_HashKV_results_if_all_keys_were_deleted_since_the_last_compaction(bool putsAgain)
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.Compact(10);
        var all = new DeleteRangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };
        var txn = new TxnRequest { Success = { new RequestOp { RequestDeleteRange = all } } };
        if (putsAgain)
        {
            txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("key1") } });
        }

        cluster.Wait(cluster.Leader.Running.ProposeAsync(new InternalRaftRequest { Txn = txn }, CancellationToken.None).AsTask());
        ReportOtherHashes(cluster);
        AssertNoAlarm(cluster);
    }

    [Fact]
    public void Mismatching_hashes_from_a_past_compaction_raise_no_alarm_if_freshly_computed_hashes_agree()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.Compact(5);
        cluster.Compact(10);
        cluster[1].ReportedHash = cluster[2].ReportedHash = hash => hash.HashRevision <= 10 ? hash with { Hash = 1 } : hash;
        AssertNoAlarm(cluster);
    }

    /// <summary>
    /// After compactions at revisions 5 and 10, two peers answer HashKV for revision 5 with a header revision of 5.
    /// </summary>
    [Fact]
    public void A_HashKV_response_with_a_stale_header_revision_raises_no_corruption_alarm()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.Compact(5);
        cluster.Compact(10);
        cluster[1].ReportedHash = cluster[2].ReportedHash = hash => hash.HashRevision == 5 ? hash with { Revision = 5 } : hash;
        AssertNoAlarm(cluster);
    }

    [Fact]
    public void The_divergence_check_ignores_HashKV_results_from_peers_with_a_different_compacted_revision()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster[1].ReportedHash = cluster[2].ReportedHash = hash => hash with { Hash = 1, CompactRevision = 5 };
        AssertNoAlarm(cluster);
    }

    [Fact]
    public void Peers_that_do_not_answer_HashKV_requests_cause_no_corruption_alarm()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster[1].ReportedHash = cluster[2].ReportedHash = _ => null;
        AssertNoAlarm(cluster);
    }

    [Fact]
    public void Members_do_not_ask_each_other_for_HashKV_if_the_cluster_has_no_Go_etcd_member()
    {
        VirtualCluster cluster = MixedClusters.Start("q1 q2 q3");
        int requests = 0;
        cluster.Machines.ForEach(machine => machine.ReportedHash = hash =>
        {
            requests++;
            return hash;
        });
        cluster.RunFor(TimeSpan.FromMinutes(1));
        Assert.Equal(0, requests);
    }

    private static void ReportOtherHashes(VirtualCluster cluster) =>
        cluster[1].ReportedHash = cluster[2].ReportedHash = hash => hash with { Hash = ~hash.Hash };

    private static void AssertNoAlarm(VirtualCluster cluster)
    {
        cluster.RunFor(TimeSpan.FromMinutes(2));
        Assert.Null(cluster[0].Running.Divergence.Reason);
        Assert.DoesNotContain(cluster[0].Lines, line => line.Contains("the difference began", StringComparison.Ordinal));
    }
}
