using Quorate.Replication.Start.Joining;

namespace Quorate.Replication.Tests.Start.Joining;

/// <summary>Spares, zones and the choice of the leader. The joining simulator adds races and faults.</summary>
public sealed class PlacementTests
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(20);

    private readonly VirtualCluster _cluster = new("a", "b", "c");
    private readonly JoiningCluster _joining;

    public PlacementTests() => _joining = new JoiningCluster(_cluster);

    private ClusterVerdict Verdict => _cluster.Leader.Running.Verdict;

    private string Voters => string.Join(' ', _cluster.Leader.Running.Cluster.Voters.Select(voter => voter.Name).Order());

    [Fact]
    public void The_spare_that_restores_the_spread_replaces_a_dead_voter_after_the_announced_time()
    {
        Start(options => options with { Zone = options.Name });
        AddSpare("near", zone: "a");
        AddSpare("far", zone: "c");
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.Empty(Verdict.Concerns);
        Assert.Equal(["Zones: a (a), b (b), c (c). The cluster survives the loss of any one zone.", "Spares: far (c), near (a)."],
            Verdict.Placement.Describe());

        _cluster[2].Stop();
        _cluster.RunFor(s_patience / 2);
        Assert.Equal("a b c", Voters);
        Assert.InRange(_cluster.Leader.Running.ReplacementDue!.Value.TotalSeconds, 10, 16);
        Assert.Equal(["a", "b"], Verdict.Placement.CriticalZones!);

        _cluster.RunFor(s_patience);
        Assert.Equal("a b far", Voters);
        Assert.Empty(Verdict.Concerns);
        Assert.Equal(["added", "removed", "promoted"], Verdict.Placement.Changes.Select(change => change.Text.Split(' ')[0]));
    }

    [Fact]
    public void A_spare_waits_and_says_why_if_the_majority_needs_a_Go_member()
    {
        Start(options => options);
        _cluster[1].ImitatesGo = true;
        _cluster[2].Stop();
        AddSpare("spare");
        _cluster.RunFor(2 * s_patience);

        Assert.Equal(3, _cluster.Leader.Running.Cluster.Members.Count);
        Assert.Contains("run Go etcd", Verdict.Concerns.Single(each => each.Kind == ConcernKind.ReplacementPending).Text);
    }

    [Fact]
    public void A_waiting_spare_blocks_no_deliberate_learner_and_neither_draws_advice_to_promote_it()
    {
        Start(options => options);
        AddSpare("spare");
        _joining.Join(_cluster.AddMachine("learner"), new JoinSettings([_cluster[0].ClientUrl]) { StaysLearner = true });
        _cluster.RunFor(TimeSpan.FromSeconds(5));

        Assert.Equal(4, Verdict.Members.Count);
        Assert.DoesNotContain(Verdict.Concerns, each => each.Kind == ConcernKind.LearnerWaits);
    }

    [Fact]
    public void A_lost_disk_rejoins_a_cluster_above_its_voters_flag_although_a_learner_is_down()
    {
        Start(options => options with { MaxLearners = 3 });
        VirtualMember learner = _cluster.AddMachine("learner");
        _joining.Join(learner, new JoinSettings([_cluster[0].ClientUrl]) { StaysLearner = true });
        learner.Stop();
        _cluster[2].Wipe();
        _ = _joining.Start(_cluster[2], new JoinSettings([_cluster[0].ClientUrl]) { Voters = 2 });
        _cluster.RunFor(TimeSpan.FromSeconds(40));
        Assert.Contains(_cluster.Leader.Running.Cluster.Voters, voter => voter.Id == _cluster[2].Member?.Id);
    }

    [Fact]
    public void Status_names_the_zone_that_has_a_majority()
    {
        Start(options => options with { Zone = options.Name == "c" ? "west" : "east" });
        Assert.StartsWith("Too many voters are in zone east.", Assert.Single(Verdict.Concerns).Text);
    }

    [Fact]
    public void The_leadership_moves_to_a_higher_priority_after_a_minute_and_then_with_backoff()
    {
        Start(options => options with { LeaderPriority = options.Name == "c" ? 1 : 0 });
        foreach (int minutes in (int[])[1, 2])
        {
            Lead(_cluster[0]);
            _cluster.RunFor(TimeSpan.FromMinutes(minutes) - TimeSpan.FromSeconds(10));
            Assert.Same(_cluster[0], _cluster.Leader);
            _cluster.RunFor(TimeSpan.FromSeconds(20));
            Assert.Same(_cluster[2], _cluster.Leader);
        }
    }

    [Fact]
    public void A_slow_disk_outranks_a_priority()
    {
        Start(options => options with { LeaderPriority = options.Name == "c" ? 1 : 0 });
        _cluster[2].Running.Findings.Report("test", [new Concern(ConcernKind.SlowDisk, _cluster[2].Running.Id, "slow")]);
        _cluster.RunFor(TimeSpan.FromSeconds(90));
        Assert.Same(_cluster[0], _cluster.Leader);
    }

    /// <summary>The far member learns of the crash later, as it does over a long link.</summary>
    [Theory]
    [InlineData(1, 2)]
    [InlineData(2, 1)]
    public void A_member_with_a_longer_election_timeout_votes_at_once_after_a_crash_but_does_not_lead(int near, int far)
    {
        Start(options => options.Name == _cluster[far].Name ? options with { ElectionTimeout = 3 * options.ElectionTimeout }
            : options);
        ulong crashed = _cluster[0].Running.Id;
        _cluster.Loses = message => message.From == crashed || message.To == crashed;
        foreach (int observer in (int[])[near, far])
        {
            _cluster[observer].Running.ReportStopped(crashed);
            _cluster.RunFor(TimeSpan.FromMilliseconds(200));
        }

        Assert.True(_cluster[near].Running.IsLeader);
    }

    private void Start(Func<MemberOptions, MemberOptions> adjust)
    {
        _cluster.Machines.ForEach(machine => machine.Adjust = adjust);
        _cluster.Machines.ForEach(machine => machine.Start());
        _cluster.Until(() => _cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        Lead(_cluster[0]);
        _cluster.RunFor(TimeSpan.FromSeconds(3));
    }

    private void Lead(VirtualMember machine) =>
        _cluster.Wait(_cluster.Leader.Running.MoveLeaderAsync(machine.Running.Id, CancellationToken.None));

    private void AddSpare(string name, string zone = "")
    {
        VirtualMember host = _cluster.AddMachine(name);
        host.Adjust = options => options with { Zone = zone };
        _ = _joining.Start(host, new JoinSettings([_cluster[0].ClientUrl]) { Voters = 3, ReplaceDeadAfter = s_patience });
    }
}
