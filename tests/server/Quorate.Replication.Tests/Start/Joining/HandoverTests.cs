using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Start;
using Quorate.Replication.Start.Joining;
using Member = Quorate.Replication.Running.Member;
using Outcome = Quorate.Protocol.Verdicts.DrainResponse.Types.Outcome;

namespace Quorate.Replication.Tests.Start.Joining;

/// <summary>Drains, pauses, the spread, and the evidence on which spares act.</summary>
public sealed class HandoverTests
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan s_step = TimeSpan.FromMilliseconds(100);

    private readonly VirtualCluster _cluster = new("a", "b", "c");
    private readonly JoiningCluster _joining;

    public HandoverTests()
    {
        _joining = new JoiningCluster(_cluster);
        _cluster.Machines.ForEach(machine =>
            machine.Adjust = options => options with { WantedVoters = 3, Zone = options.Name == "c" ? "west" : "east" });
        _cluster.Machines.ForEach(machine => machine.Start());
        _cluster.Until(() => _cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        _cluster.Wait(Leader.MoveLeaderAsync(_cluster[0].Running.Id, CancellationToken.None));
        _cluster.RunFor(TimeSpan.FromSeconds(3));
    }

    private Member Leader => _cluster.Leader.Running;

    private string Members => string.Join(' ', Leader.Cluster.Sorted.Select(each => each.IsLearner ? "?" : each.Name).Order());

    [Theory]
    [InlineData(0, "b c d")]
    [InlineData(1, "a c d")]
    public void A_drain_moves_the_seat_without_lowering_the_tolerance_even_during_a_pause(int leaving, string expected)
    {
        VirtualMember host = _cluster[leaving];
        Member member = host.Running;
        AddSpare("d");
        Pause(TimeSpan.FromHours(1));
        for (int step = 0; step < 200 && Drain(host.Name).Outcome != Outcome.Done; step++)
        {
            _cluster.RunFor(s_step);
            Assert.Equal(1, Leader.Verdict.FailureTolerance);
        }

        Assert.Equal(expected, Members);
        Assert.Equal(Outcome.Done, Drain(host.Name).Outcome);
        Assert.True(member.Stopped.IsCompleted);
        Assert.Equal(new RunOutcome.Retry(RetryReason.HandedOver), MemberRunner.Judge(member, startError: null));
    }

    [Theory]
    [InlineData("a", "a c d")]
    [InlineData("d", "a b c")]
    public void A_crash_between_promotion_and_removal_leaves_no_fourth_voter(string crashed, string expected)
    {
        AddSpare("d");
        Drain("b");
        _cluster.Machines.ForEach(machine => machine.LinkDelay = s_step);
        _cluster.Until(() => Members == "a b c d");
        _cluster.Machines.Single(machine => machine.Name == crashed).Crash();
        _cluster.RunFor(s_patience);
        Assert.Equal(expected, Members);
    }

    [Fact]
    public void A_new_leader_waits_for_the_drained_host_to_shut_down_although_it_was_not_asked_before_the_removal()
    {
        AddSpare("d");
        _cluster.Wait(Leader.DrainAsync(new DrainRequest { Name = "a" }));
        _cluster.Until(() => _cluster[1].Running.Cluster.Sorted.All(member => member.Name != "a"));
        _cluster.RunFor(s_step);
        var request = new DrainRequest { Name = "a", WasKnown = true };
        Assert.Equal("it closes the connections of its clients", _cluster.Wait(Leader.DrainAsync(request)).Reason);

        _cluster[0].Forget();
        Assert.Equal(Outcome.Done, _cluster.Wait(Leader.DrainAsync(request)).Outcome);
    }

    [Fact]
    public void A_voter_that_an_operator_adds_or_removes_is_no_handover()
    {
        _joining.Join(_cluster.AddMachine("d"));
        _cluster.RunFor(s_patience);
        Assert.Equal("a b c d", Members);

        Member removed = _cluster[1].Running;
        _cluster.Wait(Leader.RemoveMemberAsync(removed.Id, CancellationToken.None));
        _cluster.Wait(removed.Stopped);
        Assert.IsType<RunOutcome.Retire>(MemberRunner.Judge(removed, startError: null));
    }

    [Fact]
    public void A_drained_spare_is_no_successor_until_it_restarts()
    {
        AddSpare("d");
        Assert.Equal("no member or spare has the name typo", Drain("typo").Reason);
        Assert.Equal(Outcome.Done, Drain("d").Outcome);
        Assert.StartsWith("there is no successor", Drain("b").Reason);
        _cluster.RunFor(s_patience);
        Assert.Equal("a b c", Members);

        Spare rebooted = Assert.Single(Leader.Report.Spares);
        (rebooted.Obstacle, rebooted.UptimeMs) = ("", 1000);
        Assert.False(_cluster.Wait(Leader.OfferSpareAsync(new SpareOfferRequest { Spare = rebooted })).IsDrained);
    }

    [Fact]
    public void A_host_that_reboots_after_a_failed_drain_keeps_its_seat_for_the_usual_time()
    {
        Assert.Equal(Outcome.Blocked, Drain("b").Outcome);
        _cluster[1].Stop();
        AddSpare("d");
        _cluster.RunFor(s_patience / 2);
        Assert.Equal("a b c", Members);
    }

    [Fact]
    public void A_restart_right_after_a_drain_ends_that_drain()
    {
        AddSpare("d");
        Spare rebooted = Assert.Single(Leader.Report.Spares);
        Drain("d");
        _cluster.RunFor(s_step);
        (rebooted.UptimeMs, rebooted.PeerUrls[0]) = (10, "http://rebooted:2380");
        _cluster.Wait(Leader.OfferSpareAsync(new SpareOfferRequest { Spare = rebooted }));

        Assert.All(Leader.Report.Spares, spare => Assert.Empty(spare.Obstacle));
    }

    [Fact]
    public void A_running_voter_keeps_its_seat_while_a_remaining_one_has_no_link_to_the_successor()
    {
        AddSpare("d");
        _cluster[2].Unreachable = [_cluster[3]];
        Drain("b");
        _cluster.RunFor(s_patience / 2);

        Assert.Equal(("? a b c", "c is not connected to the successor d"), (Members, Drain("b").Reason));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_successor_without_a_link_to_a_remaining_voter_makes_way_before_the_drain_gives_up(bool voterRunsGo)
    {
        AddSpare("d");
        (_cluster[2].Unreachable, _cluster[3].Unreachable, _cluster[2].ImitatesGo) = ([_cluster[3]], [_cluster[2]], voterRunsGo);
        Drain("b");
        _cluster.RunFor(TimeSpan.FromSeconds(3));
        AddSpare("e");

        // The command waits for 30 seconds by default. The learner's log grows meanwhile, which must not count as progress.
        for (int seconds = 0; seconds < 22 && Drain("b").Outcome != Outcome.Done; seconds++)
        {
            _cluster.Put(_cluster[0], "key", "value");
            _cluster.RunFor(TimeSpan.FromSeconds(1));
        }

        Assert.Equal("a c e", Members);
        Assert.Contains(_cluster[0].Lines, line => line.Contains("because it had no link to member c"));
    }

    [Fact]
    public void Spares_that_a_voter_cannot_reach_do_not_displace_each_other_without_end()
    {
        AddSpare("d");
        AddSpare("e");
        _cluster[2].Unreachable = [_cluster[3], _cluster[4]];
        for (int seconds = 0; seconds < 90; seconds++)
        {
            Drain("b");
            _cluster.RunFor(TimeSpan.FromSeconds(1));
        }

        Assert.Equal(("? a b c", 1), (Members, Leader.Cluster.LowestRemoved.Count()));
    }

    [Fact]
    public void A_successor_that_stays_connected_but_unfit_is_removed_after_a_minute()
    {
        AddSpare("d");
        Drain("b");
        _cluster.Machines.ForEach(machine => machine.LinkDelay = s_step);
        _cluster.Until(() => Members == "a b c d");
        _cluster[3].IgnoresQuestions = true;
        _cluster.RunFor(TimeSpan.FromSeconds(50));
        Assert.Equal("a b c d", Members);

        _cluster.RunFor(TimeSpan.FromSeconds(15));
        Assert.Equal("a b c", Members);
    }

    [Fact]
    public void A_pause_holds_up_a_replacement_until_its_end_and_the_dead_voter_keeps_its_zone()
    {
        AddSpare("d");
        Pause(3 * s_patience);
        _cluster[2].Stop();
        _cluster.RunFor(2 * s_patience);
        Assert.Equal("a b c", Members);
        Assert.StartsWith("The spares are paused", Assert.Single(Leader.Verdict.Placement.DescribeObstacles()));
        Assert.Equal("west", Leader.Verdict.Members.Single(member => member.Name == "c").Zone);

        _cluster.RunFor(2 * s_patience);
        Assert.Equal("a b d", Members);
    }

    [Theory]
    [InlineData("north", "a c d")]
    [InlineData("west", "a b c")]
    public void A_stable_spare_takes_a_seat_only_if_that_evens_out_the_zones(string zone, string expected)
    {
        AddSpare("d", options => options with { Zone = zone });
        _cluster.RunFor(s_patience / 2);
        Assert.Equal("a b c", Members);
        _cluster.RunFor(s_patience);
        Assert.Equal(expected, Members);
    }

    [Fact]
    public void The_successor_of_a_failed_drain_does_not_take_the_seat_for_the_spread_before_it_is_stable()
    {
        VirtualMember host = _cluster.AddMachine("d");
        host.Adjust = options => options with { WantedVoters = 3, Zone = "north" };
        _cluster[2].Unreachable = [host];
        _ = _joining.Start(host, new JoinSettings([_cluster[0].ClientUrl]) { Voters = 3, ReplaceDeadAfter = 30 * s_patience });
        Drain("b");
        _cluster.RunFor(s_patience / 2);
        Assert.Equal("? a b c", Members);

        _cluster.RunFor(s_patience);
        _cluster[2].Unreachable = [];
        _cluster.RunFor(s_patience);
        Assert.Equal("a b c", Members);
    }

    [Fact]
    public void The_second_move_for_the_spread_waits_twice_as_long()
    {
        AddSpare("d", options => options with { Zone = "north" });
        AddSpare("e", options => options with { Zone = "east" });
        _cluster.RunFor(s_patience);
        _cluster[3].Stop();
        _cluster.RunFor(2 * s_patience);
        AddSpare("f", options => options with { Zone = "north" });
        _cluster.RunFor(1.5 * s_patience);
        Assert.Equal("a c e", Members);
        _cluster.RunFor(s_patience);
        Assert.Equal("a c f", Members);
    }

    [Fact]
    public void A_host_whose_quota_is_too_low_stays_out_and_status_says_why()
    {
        _cluster.Put(_cluster[0], "key", new string('v', 200_000));
        _cluster.RunFor(s_patience / 2);
        AddSpare("d", options => options with { QuotaBackendBytes = 100_000 });
        AddSpare("e", options => options with { QuotaBackendBytes = 100_000 }, voters: 0);
        _cluster[2].Stop();
        _cluster.RunFor(2 * s_patience);
        Assert.Equal("a b c", Members);
        Assert.StartsWith("The spare d takes no seat: its quota", Assert.Single(Leader.Verdict.Placement.DescribeObstacles()));
    }

    [Theory]
    [InlineData(0, "a b e")]
    [InlineData(1, "? a b c")]
    public void A_connected_learner_makes_way_for_another_spare_only_if_its_copy_does_not_grow(int growth, string expected)
    {
        AddSpare("d");
        _cluster.Loses = _cluster.LosesSnapshot = message => message.To == _cluster[3].Member?.Id;
        _cluster[2].Stop();
        _cluster.RunFor(1.5 * s_patience);
        Assert.Equal("? a b c", Members);
        AddSpare("e");
        for (int seconds = 0; seconds < 2 * s_patience.TotalSeconds; seconds++)
        {
            _cluster[0].CopiedBytes += growth;
            _cluster.RunFor(TimeSpan.FromSeconds(1));
        }

        Assert.Equal(expected, Members);
    }

    [Fact]
    public void A_dead_voter_is_replaced_although_another_voter_responds_at_its_address()
    {
        AddSpare("d");
        _cluster[2].Stop();
        _cluster[1].FurtherPeerUrl = _cluster[2].PeerUrl;
        _cluster.RunFor(2 * s_patience);
        Assert.Equal("a b d", Members);
    }

    [Fact]
    public void An_idle_spare_rarely_lists_the_members()
    {
        AddSpare("d");
        _joining.Listings = 0;
        _cluster.RunFor(TimeSpan.FromMinutes(1));
        Assert.InRange(_joining.Listings, 1, 8);
    }

    [Fact]
    public void Status_says_how_to_free_the_address_of_a_dead_voter_at_which_another_has_restarted()
    {
        _cluster[2].Stop();
        _cluster[1].Stop();
        _cluster[1].PeerUrl = _cluster[2].PeerUrl;
        _cluster.Wait(_joining.Start(_cluster[1]));
        AddSpare("d");
        _cluster.RunFor(s_patience);
        Assert.DoesNotContain(_cluster[3].Lines, line => line.Contains("has lost its quorum", StringComparison.Ordinal));

        string[] command = _cluster[1].Running.Findings.All.Single(each => each.Kind == ConcernKind.JoinWaits)
            .Text.Split('`')[1].Split(' ', '=');
        _cluster.Wait(Leader.UpdateMemberAsync(Convert.ToUInt64(command[3], 16), [command[5]], CancellationToken.None));
        _cluster.RunFor(2 * s_patience);

        Assert.Equal("a b d", Members);
        Assert.Equal([_cluster[2].PeerUrl], Leader.Cluster.Members[_cluster[1].Running.Id].PeerUrls);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_voter_that_returns_after_its_replacement_waits_as_a_spare_unless_an_operator_has_removed_it(bool isOperator)
    {
        AddSpare("d");
        ulong id = _cluster[2].Running.Id;
        _cluster[2].Stop();
        _cluster.Wait(isOperator ? Leader.RemoveMemberAsync(id, CancellationToken.None) : Task.CompletedTask);
        _cluster.RunFor(2 * s_patience);
        foreach (VirtualMember voter in _cluster.RunningMachines.ToArray())
        {
            voter.Stop();
            voter.Start();
            _cluster.Wait(voter.Running.Ready);
        }

        Task<RunOutcome> process = _joining.Run(_cluster[2],
            new JoinSettings([_cluster[0].ClientUrl]) { Voters = 3, ReplaceDeadAfter = s_patience });
        _cluster.RunFor(s_patience);

        Assert.Equal(isOperator, process.IsCompleted);
        Assert.Equal(isOperator ? [] : ["c"], Leader.Report.Spares.Select(spare => spare.Name));
        Assert.True(_cluster[2].Disk.Mount().FileExists($"/data/{(isOperator ? "" : "former-member/")}member/snap/db"));
        if (!isOperator)
        {
            // The disk need not hold two copies when the host gets a seat again.
            _cluster[1].Stop();
            _cluster.Until(() => _cluster[2].Member is { IsReady: true } member && member.Id != id);
            Assert.False(_cluster[2].Disk.Mount().DirectoryExists("/data/former-member"));
        }
    }

    [Theory]
    [InlineData("33333", "de", "a b c")]
    [InlineData("33333", "abc", "[abc] d e")]
    [InlineData("33333", "a", "b c d e")]
    [InlineData("33333", "d", "a b c d e", true, "drain the dead voter e first")]
    [InlineData("33333", "de", "a b c", true)]
    [InlineData("33355", "de", "a b c")]
    [InlineData("33533", "de", "a b c d e", false, "lower --voters on c too")]
    [InlineData("33033", "de", "a b c d e")]
    [InlineData("35555", "abcde", "a b c d e")]
    public void A_drain_needs_no_successor_while_the_hosts_that_stay_agree_on_fewer_voters(string flags, string drained,
        string expected, bool isLastDead = false, string? remedy = null)
    {
        _joining.Join(_cluster.AddMachine("d"));
        _joining.Join(_cluster.AddMachine("e"));
        foreach ((VirtualMember voter, char flag) in _cluster.Machines.Zip(flags))
        {
            voter.Stop();
            voter.Adjust = options => options with { WantedVoters = flag - '0' };
            voter.Start();
            _cluster.RunFor(TimeSpan.FromSeconds(5));
        }

        _cluster.Wait(Leader.MoveLeaderAsync(_cluster[0].Running.Id, CancellationToken.None));
        _cluster[4].IsConnected = !isLastDead;
        for (int round = 0; round < 20; round++)
        {
            foreach (char name in drained)
            {
                _cluster.Wait(Leader.DrainAsync(new DrainRequest { Name = $"{name}" }));
                _cluster.RunFor(s_step);
            }
        }

        Assert.Matches($"^{expected}$", Members);
        if (remedy is not null)
        {
            // etcdctl may reach the leader at several URLs at once.
            _cluster[0].LinkDelay = s_step;
            var request = new DrainRequest { Name = "d" };
            Task<DrainResponse>[] calls = [Leader.DrainAsync(request), Leader.DrainAsync(request)];
            Assert.All(calls.Select(_cluster.Wait), response =>
                Assert.Equal((Outcome.Blocked, $"to shrink the cluster, {remedy}"), (response.Outcome, response.Reason)));
        }
    }

    [Fact]
    public void A_voter_that_has_lost_its_disk_and_cannot_rejoin_opens_its_client_port_only_without_a_quorum()
    {
        var ports = new RecordedPorts();
        _cluster[2].Wipe();
        _cluster[2].Adjust = options => options with { Name = "renamed" };
        _ = _joining.Start(_cluster[2], new JoinSettings([_cluster[0].ClientUrl]) { Voters = 3, Ports = ports });

        _cluster.RunFor(s_patience);
        Assert.True(ports.WaitsAsSpare);

        _cluster[1].Crash();
        _cluster.RunFor(3 * s_patience);
        Assert.False(ports.WaitsAsSpare);
    }

    private DrainResponse Drain(string name) => _cluster.RunningMachines.Where(each => !each.Running.Stopped.IsCompleted).ToList()
        .Select(each => _cluster.Wait(each.Running.DrainAsync(new DrainRequest { Name = name })))
        .MaxBy(response => response.Outcome)!;

    private void Pause(TimeSpan time) => _cluster.Wait(Leader.ProposeAsync(
        new InternalRaftRequest { AuthRoleAdd = new() { Name = ReplacementPause.RoleFor(_cluster.Time.GetUtcNow() + time) } },
        CancellationToken.None).AsTask());

    private void AddSpare(string name, Func<MemberOptions, MemberOptions>? adjust = null, int voters = 3)
    {
        VirtualMember host = _cluster.AddMachine(name);
        host.Adjust = adjust ?? host.Adjust;
        _ = _joining.Start(host, new JoinSettings([_cluster[0].ClientUrl]) { Voters = voters, ReplaceDeadAfter = s_patience });
        _cluster.RunFor(TimeSpan.FromSeconds(5));
    }
}
