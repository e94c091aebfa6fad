using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Tests.Start.Joining;
using Quorate.Server.Replication;
using Quorate.Simulation.Disks;

namespace Quorate.Replication.Tests.Members;

/// <summary>A failover manager restarts the survivor of two members with --force-new-cluster, each time its peer dies.</summary>
public sealed class PairFailoverTests
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b");

    /// <summary>In each round, either host survives, so one that has once joined is forced too, also twice in a row.</summary>
    [Theory]
    [InlineData(1, false)]
    [InlineData(2, false)]
    [InlineData(3, true)]
    public void The_survivor_takes_over_each_time_with_all_acknowledged_writes(int seed, bool usesJoin)
    {
        var random = new Random(seed);
        int[] survivors = [0, 0, 1, 1, random.Next(2), random.Next(2)];
        foreach ((int round, int index) in survivors.Index())
        {
            (VirtualMember survivor, VirtualMember peer) = (_cluster[index], _cluster[1 - index]);
            _cluster.Put(_cluster[random.Next(2)], $"key{round}", "acknowledged");
            peer.Wipe();
            survivor.Crash(random.GetItems(Enum.GetValues<CrashLoss>(), 1)[0]);

            Force(survivor, usesJoin);

            Assert.Single(survivor.Running.Cluster.Members);
            Assert.All(Enumerable.Range(0, round + 1), key => Assert.Equal("acknowledged", _cluster.Get(survivor, $"key{key}")));
            Promote(survivor, AddLearner(survivor, peer, forces: false));
        }
    }

    [Fact]
    public void A_voter_that_has_had_the_flag_since_it_joined_takes_over()
    {
        Promote(_cluster[0], ReplacePeer(forces: true));
        _cluster.Put(_cluster[0], "key", "acknowledged");
        _cluster.Machines.ForEach(machine => machine.Stop());

        Force(_cluster[1]);

        Assert.Equal((1, "acknowledged"), (_cluster[1].Running.Cluster.Members.Count, _cluster.Get(_cluster[1], "key")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_learner_with_a_leftover_flag_is_refused_because_the_voter_writes_without_it(bool hasCopied)
    {
        _cluster.Loses = message => !hasCopied && message.To == _cluster[1].Member?.Id;
        ReplacePeer(forces: true);
        _cluster[1].Stop();
        _cluster.Put(_cluster[0], "key", "acknowledged");
        _cluster[0].Crash();

        AssertRefused(_cluster[1]);
    }

    /// <summary>The leader may have committed further entries alone, before it applied the promotion.</summary>
    [Fact]
    public void A_voter_with_a_leftover_flag_is_refused_if_its_promotion_is_its_last_entry()
    {
        Promote(_cluster[0], ReplacePeer(forces: true));
        _cluster.Machines.ForEach(machine => machine.Crash());

        AssertRefused(_cluster[1]);
    }

    [Fact]
    public void A_leftover_flag_is_refused_if_an_unapplied_entry_adds_a_third_voter()
    {
        Promote(_cluster[0], ReplacePeer(forces: false));
        _cluster[0].MayRun = loop => loop != "applier";
        _cluster.Wait(_cluster[1].Running.AddMemberAsync(["http://10.0.0.9:2380"], isLearner: false, default));
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal(2, _cluster[0].Running.Cluster.Voters.Length);
        _cluster.Machines.ForEach(machine => machine.Crash());

        AssertRefused(_cluster[0]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_leftover_flag_is_refused_beside_a_running_peer_even_if_that_was_forced_meanwhile(bool isPeerForced)
    {
        Promote(_cluster[0], ReplacePeer(forces: false));
        _cluster[0].Crash();
        if (isPeerForced)
        {
            _cluster[1].Stop();
            Force(_cluster[1]);
            _cluster.Put(_cluster[1], "key", "only here");
        }

        AssertRefused(_cluster[0]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_member_that_has_met_its_forced_peer_does_not_take_over_when_that_restarts(bool keepsRunning)
    {
        Promote(_cluster[0], ReplacePeer(forces: false));
        _cluster[1].Crash();
        if (!keepsRunning)
        {
            _cluster[0].Crash();
        }

        Force(_cluster[1]);
        _cluster.Put(_cluster[1], "key", "only here");
        if (keepsRunning)
        {
            _cluster[0].Running.ReportRemoved(reporter: 0);
            _cluster.Until(() => _cluster[0].Running.WasRemoved);
            _cluster[0].Crash();
        }
        else
        {
            AssertRefused(_cluster[0]);
        }

        _cluster[1].Stop();

        AssertRefused(_cluster[0]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_peer_that_has_not_gone_on_blocks_the_failover_only_until_it_is_dead(bool hangs)
    {
        Promote(_cluster[0], ReplacePeer(forces: false));
        _cluster.Put(_cluster[1], "key", "acknowledged");
        _cluster[0].Crash();
        _cluster[1].IgnoresQuestions = hangs;
        AssertRefused(_cluster[0]);

        _cluster[1].Crash();
        Force(_cluster[0]);

        Assert.Equal((1, "acknowledged"), (_cluster[0].Running.Cluster.Members.Count, _cluster.Get(_cluster[0], "key")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Members_that_were_both_forced_while_cut_off_report_each_other_until_one_has_rejoined(bool isPeerGo)
    {
        _cluster.Machines.ForEach(machine => machine.Crash());
        _cluster.Machines.ForEach(machine => machine.IsConnected = false);
        _cluster[1].ImitatesGo = isPeerGo;
        _cluster.Machines.ForEach(machine => Force(machine));
        _cluster.RunFor(TimeSpan.FromSeconds(25));
        Assert.DoesNotContain(_cluster.Machines, ReportsOtherCluster);

        _cluster.Machines.ForEach(machine => machine.IsConnected = true);
        _cluster.RunFor(TimeSpan.FromSeconds(11));
        Assert.All(_cluster.Machines, machine => Assert.True(ReportsOtherCluster(machine)));

        _cluster[1].Wipe();
        AddLearner(_cluster[0], _cluster[1], forces: false);
        _cluster.RunFor(TimeSpan.FromSeconds(11));
        Assert.DoesNotContain(_cluster.Machines, ReportsOtherCluster);
        Assert.Contains(_cluster[0].Running.Verdict.Concerns, each => each.Text.Contains("runs with --force-new-cluster"));

        static bool ReportsOtherCluster(VirtualMember machine) =>
            machine.Running.Verdict.Concerns.Any(each => each.Kind == ConcernKind.OtherCluster);
    }

    private void AssertRefused(VirtualMember machine) =>
        Assert.Equal(StartRefusals.SpentFlag, Assert.Throws<BootstrapException>(() => Force(machine)).Message);

    private void Force(VirtualMember machine, bool usesJoin = false)
    {
        machine.Adjust = options => options with { ForceNewCluster = true };
        if (usesJoin)
        {
            new JoiningCluster(_cluster).Join(machine);
        }
        else
        {
            machine.Start();
        }

        _cluster.Until(() => machine.Running.IsReady);
    }

    /// <summary>Forces the first member, and adds the second host again as a learner.</summary>
    private VirtualMember ReplacePeer(bool forces)
    {
        _cluster[1].Wipe();
        _cluster[0].Stop();
        Force(_cluster[0]);
        return AddLearner(_cluster[0], _cluster[1], forces);
    }

    private VirtualMember AddLearner(VirtualMember survivor, VirtualMember peer, bool forces)
    {
        _cluster.Wait(survivor.Running.AddMemberAsync([peer.PeerUrl], isLearner: true, default));
        peer.Adjust = options => options with { ForceNewCluster = forces };
        peer.Start(joins: true);
        _cluster.RunFor(TimeSpan.FromSeconds(6));
        return peer;
    }

    private void Promote(VirtualMember leader, VirtualMember learner)
    {
        _cluster.Wait(leader.Running.PromoteLocalAsync(learner.Running.Id, default));
        _cluster.RunFor(TimeSpan.FromSeconds(6));
        Assert.Equal(2, learner.Running.Cluster.Voters.Length);
    }
}
