using Quorate.Raft.Messages;
using Quorate.Replication.Health;
using Quorate.Replication.Tests.Members;

namespace Quorate.Replication.Tests.Upkeep;

/// <summary>
/// A Quorate member detects that its keys differ from those of Go etcd members. It stops serving only if its keys differ from
/// those of a majority.
/// </summary>
public sealed class DivergenceTests
{
    private static readonly TimeSpan s_minute = TimeSpan.FromMinutes(1);

    /// <summary>Also checks that the member's error message names the first revision at which the data differs.</summary>
    [Theory]
    [InlineData("ours", "theirs", 0)]
    [InlineData("ours", "theirs", 9)]
    [InlineData("ours", null, 0)]
    [InlineData("ours", null, 9)]
    [InlineData(null, "theirs", 0)]
    [InlineData(null, "theirs", 9)]
    public void A_member_stops_serving_within_a_minute_if_its_data_differs_from_the_majority(
        string? ours, string? theirs,
        int laterWrites)
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.Plant(machine => machine.ImitatesGo ? theirs : ours);
        cluster.Write(laterWrites);
        cluster.RunFor(s_minute);

        Assert.Matches(@"^the keys of q differ from those of a majority \(go., go.\); the difference began at revision 22\. "
            + "Stop it, keep a copy of its data directory, and replace it with `etcdctl member replace q`$",
            ReasonOf(cluster[0]));
        Assert.Empty(cluster[0].Running.Alarms);
        Assert.DoesNotContain(cluster[0].Lines, line => line.Contains("keys of a peer differ", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(0, 12)]
    [InlineData(400, 2)]
    public void Only_a_Go_follower_scans_its_database_and_less_often_if_that_takes_long(int milliseconds, int scans)
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.MoveLeader(cluster[1]);
        List<string> scanned = [];
        foreach (VirtualMember machine in cluster.Machines)
        {
            machine.ResponseTime = TimeSpan.FromMilliseconds(milliseconds);
            machine.ReportedHash = hash =>
            {
                scanned.Add(machine.Name);
                return hash;
            };
        }

        cluster.RunFor(2 * s_minute);
        Assert.Equal(Enumerable.Repeat("go2", scans), scanned);
    }

    [Fact]
    public void One_late_hash_does_not_suspend_the_comparisons()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.MoveLeader(cluster[1]);
        int scans = 0;
        cluster[2].ReportedHash = hash =>
        {
            cluster[2].ResponseTime = TimeSpan.FromSeconds(++scans == 2 ? 1 : 0);
            return hash;
        };
        cluster.RunFor(2 * s_minute);
        Assert.InRange(scans, 10, 12);
    }

    [Fact]
    public void Diverged_data_is_detected_under_continuous_writes()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.Plant(machine => machine.ImitatesGo ? null : "ours");
        WriteDuringEachComparison(cluster);
        cluster.RunFor(s_minute);
        Assert.Contains("began at revision 22.", ReasonOf(cluster[0]), StringComparison.Ordinal);
    }

    /// <summary>Writes continue while the members compare their data.</summary>
    [Theory]
    [InlineData(true, true)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public void Diverged_data_is_detected_even_if_some_members_have_rejected_a_compaction(bool goIsAhead,
        bool goAgrees)
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.MoveLeader(cluster[goIsAhead ? 1 : 0]);
        for (int count = 0; count < 10; count++)
        {
            cluster.Plant(machine => machine.ImitatesGo == goIsAhead ? machine.Name[..(goAgrees ? 1 : 3)] : null);
        }

        // Some members are now ten revisions ahead. Compact at a revision that only they have reached, so that the other members
        // reject the compaction.
        cluster.Compact(31);
        WriteDuringEachComparison(cluster);
        cluster.RunFor(s_minute);
        Assert.Equal((goAgrees, goAgrees ? 0 : 2), (ReasonOf(cluster[0]) is not null, cluster[0].Running.Warnings.Count));
    }

    /// <summary>The member detects the extra revision only after one more write.</summary>
    [Fact]
    public void A_member_detects_that_it_has_one_revision_more_than_its_etcd_3_4_peers()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2", machine => machine.CompatVersion = new Version(3, 4));
        cluster.Plant(machine => machine.ImitatesGo ? null : "ours");
        cluster.Write(1);
        cluster.RunFor(s_minute);
        Assert.Contains("began at revision 22.", ReasonOf(cluster[0]), StringComparison.Ordinal);
    }

    [Fact]
    public void A_member_reports_an_upper_bound_for_the_first_diverged_revision_if_that_revision_was_compacted()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.PlantOtherValue();
        cluster.Write(10);
        cluster.Compact(27);
        cluster.RunFor(s_minute);
        Assert.Contains("began at or before revision 28.", ReasonOf(cluster[0]), StringComparison.Ordinal);
    }

    [Fact]
    public void A_member_detects_that_its_revision_differs_from_its_peers_even_if_the_database_is_too_large_to_hash()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2",
            machine => machine.Adjust = options => options with { DivergenceHashBytes = 1 });
        cluster.Compact(5);
        cluster.Compact(10);
        var asked = new List<long>();
        cluster.Machines.ForEach(machine => machine.ReportedHash = hash =>
        {
            asked.Add(hash.HashRevision);
            return hash;
        });
        cluster.RunFor(s_minute);

        // The peers were only asked for the hash that they stored during the first compaction (revision 5).
        Assert.Equal([5], asked.Distinct());

        cluster.Plant(machine => machine.ImitatesGo ? "theirs" : null);
        cluster.RunFor(s_minute);
        Assert.Contains("began at revision 22.", ReasonOf(cluster[0]), StringComparison.Ordinal);
    }

    [Fact]
    public void A_member_detects_a_diverged_value_from_compaction_hashes_if_the_database_is_too_large_to_hash()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2",
            machine => machine.Adjust = options => options with { DivergenceHashBytes = 1 });
        cluster.PlantOtherValue();
        cluster.Write(10);
        cluster.RunFor(s_minute);
        Assert.Null(ReasonOf(cluster[0]));

        cluster.Compact(25);
        cluster.Compact(30);
        cluster.RunFor(s_minute);
        Assert.Contains("began at or before revision 31.", ReasonOf(cluster[0]), StringComparison.Ordinal);
    }

    /// <summary>The member logs a warning for each peer whose data differs.</summary>
    [Theory]
    [InlineData("q go1", "No majority of the voters is known to agree")]
    [InlineData("q1 q2 go1 go2", "No majority of the voters is known to agree")]
    [InlineData("q1 q2 go1", "`etcdctl member replace go1`")]
    public void A_member_keeps_serving_if_the_peers_with_different_data_are_not_a_majority(string names, string remedy)
    {
        VirtualCluster cluster = MixedClusters.Start(names);
        cluster.MoveLeader(cluster[0]);
        cluster.PlantOtherValue();
        cluster.RunFor(s_minute);

        Assert.Same(cluster[0], cluster.Leader);
        Assert.All(cluster.Machines.Where(machine => !machine.ImitatesGo), machine =>
        {
            Assert.Null(ReasonOf(machine));
            Assert.Equal(cluster.Machines.Count(each => each.ImitatesGo), machine.Running.Warnings.Count);
            Assert.All(machine.Running.Warnings, each => Assert.Contains("at revision 22.", each, StringComparison.Ordinal));
            Assert.All(machine.Running.Warnings, each => Assert.Contains(remedy, each, StringComparison.Ordinal));
        });
    }

    [Fact]
    public void A_member_keeps_serving_if_all_three_members_have_different_data()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.Plant(machine => machine.Name);
        cluster.RunFor(s_minute);
        Assert.Equal((null, 2), (ReasonOf(cluster[0]), cluster[0].Running.Warnings.Count));
    }

    [Fact]
    public void A_voter_that_is_down_is_left_out_of_the_divergence_check_until_it_returns()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2");
        cluster.MoveLeader(cluster[1]);
        cluster.PlantOtherValue();
        cluster[2].IsConnected = false;
        cluster.RunFor(s_minute);
        Assert.Equal((null, 1), (ReasonOf(cluster[0]), cluster[0].Running.Warnings.Count));

        cluster[2].IsConnected = true;
        cluster.RunFor(s_minute);
        Assert.NotNull(ReasonOf(cluster[0]));
    }

    /// <summary>A learner still stops serving if its own data differs from the majority of the voters.</summary>
    [Theory]
    [InlineData("q go1", "go2", false)]
    [InlineData("go1", "q", true)]
    public void A_learner_does_not_count_towards_the_majority_in_the_divergence_check(
        string voters, string learner, bool stops)
    {
        VirtualCluster cluster = MixedClusters.Start(voters);
        cluster.RunFor(TimeSpan.FromSeconds(6));
        VirtualMember added = cluster.AddMachine(learner);
        added.ImitatesGo = learner != "q";
        cluster.Wait(cluster.Leader.Running.AddMemberAsync([added.PeerUrl], isLearner: true, CancellationToken.None));
        added.Start(joins: true);
        cluster.Until(() => added.Running.IsReady);
        cluster.PlantOtherValue();
        cluster.RunFor(s_minute);

        VirtualMember ours = cluster.Machines.Single(machine => !machine.ImitatesGo);
        Assert.Equal((stops, stops ? 0 : 2), (ReasonOf(ours) is not null, ours.Running.Warnings.Count));
    }

    [Fact]
    public void A_divergence_warning_is_cleared_when_a_compaction_has_removed_the_differing_revisions()
    {
        VirtualCluster cluster = MixedClusters.Start("q go1");
        cluster.Put(cluster[0], "planted", "first");
        cluster.PlantOtherValue();
        cluster.Until(() => cluster[0].Running.Warnings.Count == 1);
        cluster.Put(cluster[0], "planted", "same");
        cluster.Write(2);
        cluster.Compact(25);
        cluster.RunFor(s_minute);
        Assert.Empty(cluster[0].Running.Warnings);
    }

    [Fact]
    public void A_diverged_leader_transfers_leadership_to_a_member_that_has_not_diverged()
    {
        VirtualCluster cluster = MixedClusters.Start("q1 q2 go1 go2 go3");
        cluster.MoveLeader(cluster[0]);
        cluster.PlantOtherValue();
        cluster.RunFor(s_minute);
        Assert.All(cluster.Machines.Take(2), machine => Assert.NotNull(ReasonOf(machine)));
        Assert.True(cluster.Leader.ImitatesGo);

        for (int time = 0; time < 4; time++)
        {
            cluster[0].Sent.Clear();
            _ = cluster.Leader.Running.MoveLeaderAsync(cluster[0].Running.Id, CancellationToken.None);
            cluster.RunFor(TimeSpan.FromSeconds(3));
            Message handover = Assert.Single(cluster[0].Sent, message => message.Type == MessageType.TimeoutNow);
            Assert.True(cluster.Find(handover.To).ImitatesGo);
        }
    }

    [Fact]
    public void A_write_stored_only_by_the_leader_and_a_diverged_member_survives_a_crash_of_the_leader()
    {
        VirtualCluster cluster = Diverged();
        cluster.MoveLeader(cluster[1]);
        cluster[2].IsConnected = false;
        cluster.Put(cluster[1], "acknowledged", "yes");
        cluster[1].Crash();
        cluster[2].IsConnected = true;

        cluster.Until(() => cluster[2].Running.IsLeader);
        Assert.Equal("yes", cluster.Get(cluster[2], "acknowledged"));
    }

    [Fact]
    public void A_leader_with_diverged_data_sends_no_Raft_snapshot_to_a_lagging_follower()
    {
        VirtualCluster cluster = Diverged(machine => machine.Adjust = options =>
            options with { SnapshotCount = 10, SnapshotCatchUpEntries = 2 });
        cluster.MoveLeader(cluster[1]);
        cluster[2].IsConnected = false;
        cluster.Write(50);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        cluster[1].IsConnected = false;
        cluster[2].IsConnected = true;
        cluster.Until(() => cluster[0].Running.IsLeader);
        cluster.RunFor(TimeSpan.FromSeconds(10));
        Assert.Equal("theirs", VirtualCluster.Peek(cluster[2], "planted"));

        cluster[1].IsConnected = true;
        cluster.Until(() => VirtualCluster.Peek(cluster[2], "key49") is not null);
        Assert.Equal("theirs", VirtualCluster.Peek(cluster[2], "planted"));
    }

    [Fact]
    public void A_diverged_member_still_refuses_to_serve_after_a_power_failure()
    {
        VirtualCluster cluster = Diverged();
        string? reason = ReasonOf(cluster[0]);
        cluster[0].Crash();
        cluster[0].Start();
        Assert.Equal(reason, ReasonOf(cluster[0]));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_diverged_member_serves_again_if_the_divergence_check_is_set_to_warn_or_off(bool warns)
    {
        VirtualCluster cluster = Diverged();
        cluster[0].Stop();
        cluster[0].Adjust = options => options with { DivergenceMode = warns ? DivergenceMode.Warn : DivergenceMode.Off };
        cluster[0].Start();
        cluster.RunFor(s_minute);
        Assert.Equal((null, warns ? 2 : 0), (ReasonOf(cluster[0]), cluster[0].Running.Warnings.Count));
        Assert.All(cluster[0].Running.Warnings, each => Assert.Contains("member replace q`", each, StringComparison.Ordinal));
    }

    [Fact]
    public void A_diverged_member_serves_again_after_a_start_with_force_new_cluster()
    {
        VirtualCluster cluster = Diverged();
        cluster.Machines.ForEach(machine => machine.Stop());
        cluster[0].Adjust = options => options with { ForceNewCluster = true };
        cluster[0].Start();
        cluster.Until(() => cluster[0].Running.IsReady);
        cluster[0].Stop();
        cluster[0].Adjust = options => options;
        cluster[0].Start();
        Assert.Null(ReasonOf(cluster[0]));
    }

    private static string? ReasonOf(VirtualMember machine) => machine.Running.Divergence.Reason;

    private static void WriteDuringEachComparison(VirtualCluster cluster)
    {
        foreach (VirtualMember go in cluster.Machines.Skip(1))
        {
            go.ReportedHash = hash =>
            {
                _ = cluster.Propose(go, "busy", "value");
                return hash;
            };
        }
    }

    private static VirtualCluster Diverged(Action<VirtualMember>? prepare = null)
    {
        VirtualCluster cluster = MixedClusters.Start("q go1 go2", prepare);
        cluster.PlantOtherValue();
        cluster.Until(() => ReasonOf(cluster[0]) is not null && !cluster[0].Running.IsLeader
            && cluster.Machines.Exists(machine => machine.Running.IsLeader));
        return cluster;
    }
}
