using Quorate.Replication.Running;
using Quorate.Replication.Start;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Replication;
using Quorate.Simulation.Disks;
using static Quorate.Replication.Tests.Start.Joining.VirtualRestore;

namespace Quorate.Replication.Tests.Start.Joining;

/// <summary>A restore or recovery that a serving cluster has refused must not take over later, unless it is wanted.</summary>
public sealed class RefusedMemberTests
{
    private readonly VirtualCluster _cluster = new("a", "b", "c");
    private readonly JoiningCluster _joining;

    public RefusedMemberTests() => _joining = new JoiningCluster(_cluster);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_refused_restore_or_recovery_stays_down_until_all_hosts_of_the_other_cluster_are_empty(bool isRecovery)
    {
        _joining.Bootstrap(_cluster.Machines);
        (VirtualMember stale, ulong id) = (_cluster[0], _cluster[0].Running.Id);
        stale.Stop();
        stale.Adjust = options => options with { ForceNewCluster = isRecovery };
        if (!isRecovery)
        {
            RestoreAlone(stale, id);
        }

        _cluster.RunFor(TimeSpan.FromSeconds(5));
        _joining.AssertRefused(stale);
        _cluster.Machines[1..].ForEach(machine => machine.Crash());
        _joining.AssertRefused(stale);

        _cluster[1].Disk = new SimulatedDisk(2);
        _ = _joining.Start(_cluster[1]);
        _joining.AssertRefused(stale);
        _cluster[2].Start();
        _joining.AssertRefused(stale);

        _cluster[2].Wipe();
        Task<Member> wanted = _joining.Start(stale);
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        _ = _joining.Start(_cluster[2]);
        _joining.Finish(stale, wanted);
        Assert.True(stale.Running is { IsReady: true, Lineage.IsRebuilt: true });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_member_returns_to_its_cluster_once_a_forgotten_force_flag_is_removed_even_if_the_quorum_needs_it(bool besideGo)
    {
        _joining.Bootstrap(_cluster.Machines);
        _cluster.Machines[1..].ForEach(machine => machine.ImitatesGo = besideGo);
        _cluster[0].Stop();
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        _cluster[0].Adjust = options => options with { ForceNewCluster = true };
        _joining.AssertRefused(_cluster[0]);
        _cluster.Put(_cluster[1], "k", "acknowledged");
        _cluster[2].Crash();
        _cluster.Until(() => _cluster[1].Running.LeaderId == 0);

        _cluster[0].Adjust = options => options;
        _joining.Join(_cluster[0]);

        Assert.Equal("acknowledged", _cluster.Get(_cluster[0], "k"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_forgotten_force_flag_is_refused_although_an_election_of_the_Go_voters_fails_the_first_read(bool isOneCutOff)
    {
        _joining.Bootstrap(_cluster.Machines);
        _cluster.Machines[1..].ForEach(machine => machine.ImitatesGo = true);
        _cluster[0].Stop();
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        _joining.InterruptedReads.UnionWith(_cluster.Machines[1..]);
        _cluster[2].IgnoresQuestions = isOneCutOff;
        _cluster[0].Adjust = options => options with { ForceNewCluster = true };
        _joining.AssertRefused(_cluster[0]);
        _cluster.Put(_cluster[1], "k", "acknowledged");

        _cluster[0].Adjust = options => options;
        _joining.Join(_cluster[0]);

        Assert.Equal("acknowledged", _cluster.Get(_cluster[0], "k"));
    }

    [Theory]
    [InlineData(false, 2)]
    [InlineData(true, 1)]
    [InlineData(true, 2)]
    public void A_forgotten_force_flag_is_refused_by_a_serving_quorum_whose_peer_ports_it_cannot_reach(bool besideGo, int cutOff)
    {
        _joining.Bootstrap(_cluster.Machines);
        _cluster.Machines[1..].ForEach(machine => machine.ImitatesGo = besideGo);
        _cluster[0].Stop();
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        _cluster.Put(_cluster[1], "k", "acknowledged");
        _cluster.Machines[^cutOff..].ForEach(machine => machine.IgnoresQuestions = true);
        _cluster[0].Adjust = options => options with { ForceNewCluster = true };
        _joining.AssertRefused(_cluster[0]);

        _cluster.Machines.ForEach(machine => machine.IgnoresQuestions = false);
        _cluster[0].Adjust = options => options;
        _joining.Join(_cluster[0]);

        Assert.Equal("acknowledged", _cluster.Get(_cluster[0], "k"));
    }

    [Fact]
    public void A_removed_member_with_the_force_flag_is_told_that_its_log_cannot_be_continued()
    {
        _joining.Bootstrap(_cluster.Machines);
        VirtualMember leader = _cluster.Machines.First(machine => machine.Running.Id == machine.Running.LeaderId);
        List<VirtualMember> followers = _cluster.Machines.FindAll(machine => machine != leader);
        foreach (VirtualMember follower in followers)
        {
            _cluster.RunFor(TimeSpan.FromSeconds(10));
            _cluster.Wait(leader.Running.RemoveMemberAsync(follower.Running.Id, CancellationToken.None));
            _cluster.Until(() => follower.Running.Stopped.IsCompleted);
            follower.Forget();
        }

        VirtualMember removed = followers[^1];
        removed.Adjust = options => options with { ForceNewCluster = true };

        BootstrapException error = Assert.Throws<BootstrapException>(() => _cluster.Wait(_joining.Start(removed)));

        Assert.StartsWith("--force-new-cluster cannot continue a log", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Behind_a_load_balancer_a_refused_restore_waits_for_the_voters_and_not_for_any_empty_host()
    {
        var settings = new JoinSettings(["http://balancer:2379"]);
        _joining.Bootstrap(_cluster.Machines);
        (VirtualMember stale, VirtualMember spare) = (_cluster.AddMachine("d"), _cluster.AddMachine("e"));
        RestoreAlone(stale, _cluster[0].Running.Id);
        _joining.Balancers[settings.Urls[0]] = _cluster[0];
        Assert.Throws<BootstrapException>(() => _joining.Join(stale, settings));

        _cluster.Machines[..3].ForEach(machine => machine.Wipe());
        _ = _joining.Start(_joining.Balancers[settings.Urls[0]] = spare, settings);
        Assert.Throws<BootstrapException>(() => _joining.Join(stale, settings));

        _joining.Balancers.Clear();
        _cluster.Machines[..3].ForEach(machine => _ = _joining.Start(machine, settings));
        _joining.Join(stale, settings);
        Assert.True(stale.Running.IsReady);
    }

    [Fact]
    public void A_refused_restore_waits_for_voters_that_advertise_only_a_load_balancer()
    {
        VirtualMember stale = _cluster.AddMachine("d");
        _cluster.Machines.ForEach(machine =>
            machine.Adjust = options => options with { ClientUrls = ["http://balancer:2379"] });
        _joining.Bootstrap(_cluster.Machines[..3]);
        RestoreAlone(stale, _cluster[0].Running.Id);
        _joining.AssertRefused(stale);

        _cluster.Machines[..3].ForEach(machine => machine.Wipe());
        _cluster.Machines[..2].ForEach(machine => _ = _joining.Start(machine));
        _joining.AssertRefused(stale);

        _ = _joining.Start(_cluster[2]);
        _joining.Join(_joining.Balancers["http://balancer:2379"] = stale);
        Assert.True(stale.Running.IsReady);
    }

    [Fact]
    public void A_host_that_is_starting_with_its_data_does_not_count_as_emptied()
    {
        _joining.Bootstrap(_cluster.Machines);
        VirtualMember stale = _cluster.AddMachine("d");
        RestoreAlone(stale, _cluster[0].Running.Id);
        _joining.AssertRefused(stale);

        _cluster.Machines[..2].ForEach(machine => machine.Wipe());
        _cluster[2].Stop();
        _cluster[2].IgnoresQuestions = true;
        _cluster.Machines[..3].ForEach(machine => _ = _joining.Start(machine));

        _joining.AssertRefused(stale);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void A_restore_stays_down_although_the_load_balancer_leads_one_of_its_requests_back_to_it(int request)
    {
        var settings = new JoinSettings(["http://balancer:2379"]);
        _joining.Bootstrap(_cluster.Machines);
        VirtualMember stale = _cluster.AddMachine("d");
        RestoreAlone(stale, _cluster[0].Running.Id);
        _joining.Balancers[settings.Urls[0]] = _cluster[0];
        Enumerable.Repeat(_cluster[0], request).Append(stale).ToList().ForEach(_joining.Detours.Enqueue);
        Assert.Throws<BootstrapException>(() => _cluster.Wait(_joining.Start(stale, settings)));

        _cluster.Machines[..3].ForEach(machine => machine.Crash());

        Assert.Throws<BootstrapException>(() => _cluster.Wait(_joining.Start(stale, settings)));
    }

    [Fact]
    public void A_forgotten_force_flag_is_refused_by_the_known_voters_if_the_load_balancer_leads_to_none_of_them()
    {
        var settings = new JoinSettings(["http://balancer:2379"]);
        _joining.Bootstrap(_cluster.Machines);
        _joining.Balancers[settings.Urls[0]] = _cluster[0];
        _cluster[0].Stop();
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        _cluster.Put(_cluster[1], "k", "acknowledged");
        _cluster[0].Adjust = options => options with { ForceNewCluster = true };
        Assert.Throws<BootstrapException>(() => _cluster.Wait(_joining.Start(_cluster[0], settings)));
        _cluster.Machines[1..].ForEach(machine => machine.Crash());
        Assert.Throws<BootstrapException>(() => _cluster.Wait(_joining.Start(_cluster[0], settings)));

        _cluster[0].Adjust = options => options;
        _cluster[1].Start();
        _joining.Join(_cluster[0], settings);

        Assert.Equal("acknowledged", _cluster.Get(_cluster[0], "k"));
    }

    [Fact]
    public void A_spare_under_the_same_DNS_name_does_not_stand_for_the_voters_that_have_refused_a_restore()
    {
        var settings = new JoinSettings(["http://east:2379", "http://west:2379"]);
        _joining.Bootstrap(_cluster.Machines);
        (VirtualMember stale, VirtualMember spare) = (_cluster.AddMachine("d"), _cluster.AddMachine("e"));
        (_joining.KeepsNames, _joining.Names[settings.Urls[0]]) = (true, [.. _cluster.Machines[..3]]);
        RestoreAlone(stale, _cluster[0].Running.Id);
        Assert.Throws<BootstrapException>(() => _joining.Join(stale, settings));

        _cluster.Machines[..3].ForEach(machine => machine.Crash());
        _joining.Names[settings.Urls[0]] = [spare];
        _ = _joining.Start(spare, settings);

        Assert.Throws<BootstrapException>(() => _joining.Join(stale, settings));
    }

    [Fact]
    public void A_recovery_that_has_never_run_does_not_start_beside_Go_voters_with_a_quorum()
    {
        _joining.Bootstrap(_cluster.Machines);
        _cluster.Machines[1..].ForEach(machine => machine.ImitatesGo = true);
        _cluster[0].Stop();
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        MemberOptions forcing = _cluster[0].Options(joins: false) with { ForceNewCluster = true };
        _cluster[0].Attach(_cluster.Wait(new MemberStart(forcing, _cluster[0]).RunAsync(CancellationToken.None)));
        Assert.Equal(3, _cluster[0].Running.Cluster.Members.Count);
        _cluster[0].Crash();

        _joining.AssertRefused(_cluster[0]);
    }

    [Fact]
    public void A_recovery_that_has_run_stays_down_once_Go_voters_with_a_quorum_have_refused_it()
    {
        RecoverBesideGo();
        _cluster.Machines[1..].ForEach(machine => machine.Start());
        _cluster.Until(() => _cluster[1].Running.IsReady);

        _joining.AssertRefused(_cluster[0]);
        _cluster.Machines[1..].ForEach(machine => machine.Crash());
        _joining.AssertRefused(_cluster[0]);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public void A_recovery_restarts_beside_a_Go_voter_without_a_quorum(bool keepsFlag, bool refusesCertificates)
    {
        RecoverBesideGo();
        _cluster[1].Start();
        _cluster[0].Adjust = options => options with { ForceNewCluster = keepsFlag };
        _joining.RefusesCertificates = refusesCertificates;

        _joining.Join(_cluster[0]);

        Assert.True(_cluster[0].Running is { IsReady: true, Lineage.IsRebuilt: true });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_recovery_starts_beside_a_survivor_that_lists_its_members_without_a_quorum(bool isPeerPortBlocked)
    {
        _joining.Bootstrap(_cluster.Machines);
        _cluster[1].ImitatesGo = _joining.ListsWithoutQuorum = true;
        _cluster[1].IgnoresQuestions = isPeerPortBlocked;
        _cluster[0].Crash();
        _cluster[2].Crash();
        _cluster[0].Adjust = options => options with { ForceNewCluster = true };

        _joining.Join(_cluster[0]);

        Assert.True(_cluster[0].Running is { IsReady: true, Lineage.IsRebuilt: true });
    }

    [Fact]
    public void Members_that_a_recovery_has_replaced_are_refused_although_they_start_together_and_would_have_a_quorum()
    {
        _joining.Bootstrap(_cluster.Machines);
        _cluster.Machines.ForEach(machine => machine.Crash());
        _cluster[2].Adjust = options => options with { ForceNewCluster = true };
        _joining.Join(_cluster[2]);

        Task<Member>[] old = [.. _cluster.Machines[..2].Select(machine => _joining.Start(machine))];
        _cluster.Until(() => old.All(start => start.IsCompleted));

        Assert.All(old, start => Assert.StartsWith("there are two clusters", start.Exception?.InnerException?.Message));
    }

    /// <summary>The old members run throughout, and learn of the recovery through their peer connections.</summary>
    [Fact]
    public void Members_that_a_recovery_has_replaced_stay_down_while_it_is_silent()
    {
        _joining.Bootstrap(_cluster.Machines);
        VirtualMember recovered = _cluster[2];
        recovered.Stop();
        _cluster.Machines[..2].ForEach(machine => machine.Stop());
        recovered.Adjust = options => options with { ForceNewCluster = true };
        _joining.Join(recovered);
        recovered.Stop();
        recovered.Adjust = options => options;
        Task<Member>[] old = [.. _cluster.Machines[..2].Select(machine => _joining.Start(machine))];
        _cluster.Until(() => old.All(start => start.IsCompletedSuccessfully && start.Result.IsReady));

        recovered.Start();
        _cluster.Until(() => recovered.Running.IsReady);
        _cluster.Machines[..2].ForEach(machine => machine.Running.ReportRemoved(reporter: 0));
        _cluster.Until(() => _cluster.Machines[..2].All(machine => machine.Running.WasRemoved));
        _cluster.Machines.ForEach(machine => machine.Crash());

        _cluster.Machines[..2].ForEach(_joining.AssertRefused);
    }

    /// <summary>Lets the first of three members run as a recovery while the others are down, and then stops it too.</summary>
    private void RecoverBesideGo()
    {
        _joining.Bootstrap(_cluster.Machines);
        _cluster.Machines[1..].ForEach(machine => machine.ImitatesGo = true);
        _cluster.Machines.ForEach(machine => machine.Crash());
        _cluster[0].Adjust = options => options with { ForceNewCluster = true };
        _joining.Join(_cluster[0]);
        _cluster[0].Stop();
        _cluster[0].Adjust = options => options;
    }
}
