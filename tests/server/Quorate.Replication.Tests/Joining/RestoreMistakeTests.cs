using System.Text;
using Quorate.Mvcc.Backing;
using Quorate.Replication.Joining;
using Quorate.Replication.Running;
using Quorate.Replication.Tests.Members;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Tests.Joining;

/// <summary>Restores that miss some hosts, and the ordinary starts that resemble them.</summary>
public sealed class RestoreMistakeTests
{
    private const string Placeholder = "http://localhost:2380";

    private readonly VirtualCluster _cluster = new("a", "b", "c");
    private readonly JoiningCluster _joining;

    public RestoreMistakeTests() => _joining = new JoiningCluster(_cluster);

    [Fact]
    public void A_second_restore_with_the_same_ids_does_not_start_beside_the_first()
    {
        RestoreAlone(_cluster[0]);
        _cluster.Machines.ForEach(machine => _joining.Join(machine));
        _cluster[0].Stop();
        RestoreAlone(_cluster[0]);

        AssertRefused(_cluster[0]);
    }

    [Fact]
    public void Members_that_missed_a_restore_do_not_start_beside_it()
    {
        Bootstrap(_cluster.Machines);
        _cluster.Machines.ForEach(machine => machine.Stop());
        RestoreAlone(_cluster[0]);
        _joining.Join(_cluster[0]);

        _cluster.Machines[1..].ForEach(AssertRefused);
    }

    [Fact]
    public void A_restore_on_a_new_host_does_not_start_beside_a_cluster_that_hides_its_members()
    {
        Bootstrap(_cluster.Machines);
        _joining.HidesLists = true;
        VirtualMember host = _cluster.AddMachine("d");
        RestoreAlone(host);
        AssertRefused(host);
    }

    [Fact]
    public void Refused_members_stay_down_while_the_restored_host_is_off_but_start_once_it_is_empty()
    {
        Members_that_missed_a_restore_do_not_start_beside_it();
        _cluster[0].Stop();
        _cluster[0].IsConnected = false;
        _joining.Names[_cluster[0].ClientUrl] = [];
        _cluster.Machines[1..].ForEach(AssertRefused);

        _joining.Names.Clear();
        (_cluster[0].Disk, _cluster[0].IsConnected) = (new SimulatedDisk(2), true);
        Task<Member>[] starts = [.. _cluster.Machines.Select(machine => _joining.Start(machine))];
        _joining.Finish(_cluster[0], starts[0]);
        Assert.Equal(3, _cluster[0].Running.Cluster.Voters.Length);
    }

    [Fact]
    public void An_earlier_restore_does_not_take_over_while_a_later_one_lacks_its_quorum()
    {
        RestoreAlone(_cluster[0]);
        _cluster.Machines.ForEach(machine => _joining.Join(machine));
        _cluster.Machines.ForEach(machine => machine.Stop());
        RestoreAlone(_cluster[0]);
        _joining.Join(_cluster[0]);
        VirtualMember host = _cluster.AddMachine("d");
        _joining.Join(host);
        host.Stop();
        _cluster.Until(() => _cluster[0].Running.LeaderId == 0);

        AssertRefused(_cluster[1]);
    }

    [Fact]
    public void A_leftover_without_a_leader_does_not_let_its_peer_revive_the_old_cluster()
    {
        Bootstrap(_cluster.Machines);
        RestoreBesideLeftover();

        AssertRefused(_cluster[1]);
    }

    [Fact]
    public void A_leftover_without_a_quorum_does_not_keep_the_restored_majority_down()
    {
        Bootstrap(_cluster.Machines);
        RestoreBesideLeftover();
        _cluster[1].Disk = new SimulatedDisk(2);
        _joining.Join(_cluster[1], new JoinSettings([_cluster[0].ClientUrl]));
        _cluster.Machines[..2].ForEach(machine => machine.Stop());

        Task<Member> start = _joining.Start(_cluster[0]);
        _joining.Join(_cluster[1]);
        _joining.Finish(_cluster[0], start);

        _cluster.Put(_cluster[0], "k", "v");
        Assert.Equal("v", _cluster.Get(_cluster[1], "k"));
    }

    [Fact]
    public void An_unrelated_cluster_at_a_join_URL_does_not_keep_a_stopped_cluster_down()
    {
        Bootstrap(_cluster.Machines);
        _cluster[0].Wipe();
        _cluster.Machines[1..].ForEach(machine => machine.Stop());
        _cluster.InitialCluster = [_cluster.InitialCluster[0]];
        _cluster[0].Adjust = options => options with { InitialClusterToken = "unrelated" };
        Bootstrap([_cluster[0]]);

        Task<Member> start = _joining.Start(_cluster[1]);
        _joining.Join(_cluster[2]);
        _joining.Finish(_cluster[1], start);

        _cluster.Put(_cluster[1], "k", "v");
        Assert.Equal("v", _cluster.Get(_cluster[2], "k"));
    }

    [Theory]
    [InlineData(false, "restore the same snapshot on this host")]
    [InlineData(true, "etcdctl member add b")]
    public void An_empty_member_does_not_bootstrap_beside_a_restored_one(bool isAlone, string advice)
    {
        Restore(_cluster[0], isAlone ? [("a", [Placeholder])] : _cluster.InitialCluster);
        _cluster[0].Start();

        BootstrapException refusal = Assert.Throws<BootstrapException>(() => _cluster[1].Start());

        Assert.Contains($"{_cluster[0].PeerUrl} has data of lineage restored-", refusal.Message, StringComparison.Ordinal);
        Assert.Contains(advice, refusal.Advice, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public void Empty_members_yield_to_a_restored_one_that_starts_late_unless_they_were_written_to(bool isWritten, bool isAlone)
    {
        Bootstrap(_cluster.Machines[1..]);
        if (isWritten)
        {
            _cluster.Put(_cluster[1], "k", "v");
        }

        Restore(_cluster[0], isAlone ? [("a", [Placeholder])] : _cluster.InitialCluster);
        _cluster[0].Start();
        ulong id = _cluster[0].Running.Id;
        _cluster.Loses = message => message.From == id || message.To == id;
        _cluster.RunFor(TimeSpan.FromSeconds(5));

        Assert.All(_cluster.Machines[1..], machine =>
            Assert.Equal(isWritten ? null : "lineage mismatch", machine.Running.Failure?.Message.Split(':')[0]));
    }

    [Fact]
    public void A_cluster_with_a_new_token_may_take_over_the_hosts_of_a_restored_one()
    {
        _cluster.Machines.ForEach(machine => Restore(machine, _cluster.InitialCluster));
        Bootstrap(_cluster.Machines);
        _cluster.Machines[1..].ForEach(machine => machine.Wipe());
        _cluster.Machines.ForEach(machine => machine.Adjust = options => options with { InitialClusterToken = "new" });

        Bootstrap(_cluster.Machines[1..]);

        _cluster.RunFor(TimeSpan.FromSeconds(3));
        IReadOnlyList<Concern> concerns = ((IMember)_cluster[1].Running).Verdict.Concerns;
        Assert.Equal([(ConcernKind.NeverStarted, null), (ConcernKind.OtherCluster, null)],
            concerns.Select(each => (each.Kind, each.Command)));
    }

    [Fact]
    public void A_single_member_that_is_stored_at_localhost_warns_and_takes_a_voter_only_after_an_update()
    {
        RestoreAlone(_cluster[0]);
        Bootstrap([_cluster[0]]);
        Member member = _cluster[0].Running;
        string update = $"etcdctl member update {member.Id:x} --peer-urls={_cluster[0].PeerUrl}";

        Assert.Contains(_cluster[0].Lines, line => line.Contains(update, StringComparison.Ordinal));
        Assert.Contains(update, Assert.Throws<EtcdException>(Add).Message, StringComparison.Ordinal);
        _cluster.Wait(member.UpdateMemberAsync(member.Id, [_cluster[0].PeerUrl], CancellationToken.None));
        Add();
        Assert.Equal(2, member.Cluster.Voters.Length);

        void Add() => _cluster.Wait(member.AddMemberAsync([_cluster[1].PeerUrl], isLearner: false, CancellationToken.None));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_restored_cluster_at_a_stale_address_blocks_a_cold_start_only_while_it_responds_with_this_data(bool isRelated)
    {
        Bootstrap(_cluster.Machines);
        VirtualMember stale = _cluster.AddMachine("stale");
        RestoreAlone(stale, isRelated ? _cluster[0].Running.Id : 0x123);
        _cluster.Machines[..3].ForEach(machine => machine.Crash());
        Bootstrap([stale]);
        _joining.Names[_cluster[2].ClientUrl] = [_cluster[2], stale];
        if (isRelated)
        {
            _cluster.Machines[..2].ForEach(AssertRefused);
            stale.Stop();
        }

        Task<Member> start = _joining.Start(_cluster[0]);
        _joining.Join(_cluster[1]);
        _joining.Finish(_cluster[0], start);

        _cluster.Put(_cluster[0], "k", "v");
        Assert.Equal("v", _cluster.Get(_cluster[1], "k"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void When_a_cut_off_host_returns_its_recovery_stops_the_old_cluster_but_its_restore_does_not(bool isRecovery)
    {
        Bootstrap(_cluster.Machines);
        (VirtualMember cutOff, ulong id) = (_cluster[2], _cluster[2].Running.Id);
        foreach (VirtualMember machine in _cluster.Machines[..2])
        {
            machine.Stop();
            _joining.Join(machine);
        }

        cutOff.Stop();
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        _cluster.Wait(_cluster.Leader.Running.RemoveMemberAsync(id, CancellationToken.None));
        _cluster.Machines.ForEach(machine => _joining.Names[machine.ClientUrl] = []);
        cutOff.Adjust = options => options with { ForceNewCluster = isRecovery };
        if (!isRecovery)
        {
            RestoreAlone(cutOff, id);
        }

        _cluster.Wait(_joining.Start(cutOff));
        _cluster.RunFor(TimeSpan.FromSeconds(3));
        _joining.Names.Clear();
        _cluster.RunFor(TimeSpan.FromSeconds(40));

        Assert.Equal([isRecovery, isRecovery, !isRecovery], _cluster.Machines.Select(machine =>
            machine.Running.Failure?.Message.StartsWith("there are two clusters", StringComparison.Ordinal) == true));
    }

    [Fact]
    public void Status_gives_no_advice_to_restart_or_recover_while_the_other_hosts_join_a_restored_member()
    {
        Task<Member>[] starts = [.. _cluster.Machines[1..].Select(machine => _joining.Start(machine))];
        _cluster.RunFor(TimeSpan.FromSeconds(20));
        RestoreAlone(_cluster[0]);
        _cluster.Wait(_joining.Start(_cluster[0]));

        _cluster.Until(() =>
        {
            Assert.All(_cluster.Machines, machine =>
                Assert.DoesNotMatch("(?i)restart|recover", _joining[machine].Describe().Problem ?? ""));
            return starts.All(start => start.IsCompleted);
        });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_refused_restore_or_recovery_stays_down_until_all_hosts_of_the_other_cluster_are_empty(bool isRecovery)
    {
        Bootstrap(_cluster.Machines);
        (VirtualMember stale, ulong id) = (_cluster[0], _cluster[0].Running.Id);
        stale.Stop();
        stale.Adjust = options => options with { ForceNewCluster = isRecovery };
        if (!isRecovery)
        {
            RestoreAlone(stale, id);
        }

        _cluster.RunFor(TimeSpan.FromSeconds(5));
        AssertRefused(stale);
        _cluster.Machines[1..].ForEach(machine => machine.Crash());
        AssertRefused(stale);

        _cluster[1].Disk = new SimulatedDisk(2);
        _ = _joining.Start(_cluster[1]);
        AssertRefused(stale);
        _cluster[2].Start();
        AssertRefused(stale);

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
        Bootstrap(_cluster.Machines);
        _cluster.Machines[1..].ForEach(machine => machine.ImitatesGo = machine.HidesLineage = besideGo);
        _cluster[0].Stop();
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        _cluster[0].Adjust = options => options with { ForceNewCluster = true };
        AssertRefused(_cluster[0]);
        _cluster.Put(_cluster[1], "k", "acknowledged");
        _cluster[2].Crash();
        _cluster.Until(() => _cluster[1].Running.LeaderId == 0);

        _cluster[0].Adjust = options => options;
        _joining.Join(_cluster[0]);

        Assert.Equal("acknowledged", _cluster.Get(_cluster[0], "k"));
    }

    [Fact]
    public void Behind_a_load_balancer_a_refused_restore_waits_for_the_voters_and_not_for_any_empty_host()
    {
        var settings = new JoinSettings(["http://balancer:2379"]);
        Bootstrap(_cluster.Machines);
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
        Bootstrap(_cluster.Machines[..3]);
        RestoreAlone(stale, _cluster[0].Running.Id);
        AssertRefused(stale);

        _cluster.Machines[..3].ForEach(machine => machine.Wipe());
        _cluster.Machines[..2].ForEach(machine => _ = _joining.Start(machine));
        AssertRefused(stale);

        _ = _joining.Start(_cluster[2]);
        _joining.Join(_joining.Balancers["http://balancer:2379"] = stale);
        Assert.True(stale.Running.IsReady);
    }

    [Fact]
    public void A_host_that_is_starting_with_its_data_does_not_count_as_emptied()
    {
        Bootstrap(_cluster.Machines);
        VirtualMember stale = _cluster.AddMachine("d");
        RestoreAlone(stale, _cluster[0].Running.Id);
        AssertRefused(stale);

        _cluster.Machines[..2].ForEach(machine => machine.Wipe());
        _cluster[2].Stop();
        _cluster[2].IgnoresQuestions = true;
        _cluster.Machines[..3].ForEach(machine => _ = _joining.Start(machine));

        AssertRefused(stale);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void A_restore_stays_down_although_the_load_balancer_leads_one_of_its_requests_back_to_it(int request)
    {
        var settings = new JoinSettings(["http://balancer:2379"]);
        Bootstrap(_cluster.Machines);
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
        Bootstrap(_cluster.Machines);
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
        Bootstrap(_cluster.Machines);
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
        Bootstrap(_cluster.Machines);
        _cluster.Machines[1..].ForEach(machine => machine.ImitatesGo = machine.HidesLineage = true);
        _cluster[0].Stop();
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        using (var recovery = new MemberFactory(_cluster[0].Options(joins: false) with { ForceNewCluster = true }, _cluster[0]))
        {
            _cluster.Wait(recovery.OpenAsync(CancellationToken.None));
        }

        AssertRefused(_cluster[0]);
    }

    [Fact]
    public void A_recovery_that_has_run_stays_down_once_Go_voters_with_a_quorum_have_refused_it()
    {
        RecoverBesideGo();
        _cluster.Machines[1..].ForEach(machine => machine.Start());
        _cluster.Until(() => _cluster[1].Running.IsReady);

        AssertRefused(_cluster[0]);
        _cluster.Machines[1..].ForEach(machine => machine.Crash());
        AssertRefused(_cluster[0]);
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

    /// <summary>Lets the first of three members run as a recovery while the others are down, and then stops it too.</summary>
    private void RecoverBesideGo()
    {
        Bootstrap(_cluster.Machines);
        _cluster.Machines[1..].ForEach(machine => machine.ImitatesGo = machine.HidesLineage = true);
        _cluster.Machines.ForEach(machine => machine.Crash());
        _cluster[0].Adjust = options => options with { ForceNewCluster = true };
        _joining.Join(_cluster[0]);
        _cluster[0].Stop();
        _cluster[0].Adjust = options => options;
    }

    private static void RestoreAlone(VirtualMember machine, ulong ancestor = 0) =>
        Restore(machine, [(machine.Name, [Placeholder])], ancestor);

    private static void Restore(VirtualMember machine, IReadOnlyList<(string, IReadOnlyList<string>)> initialCluster,
        ulong ancestor = 0)
    {
        const string Snapshots = "/data/member/snap";
        IFileSystem files = (machine.Disk = new SimulatedDisk(1)).Mount();
        files.CreateDurableDirectory(Snapshots);
        using (Backend snapshot = Backend.Open(files, $"{Snapshots}/db"))
        {
            if (ancestor != 0)
            {
                snapshot.Put(Buckets.Members, Encoding.ASCII.GetBytes($"{ancestor:x}"), "{}"u8.ToArray());
                snapshot.Commit();
            }
        }

        IReadOnlyList<ClusterMember> members = new InitialCluster(initialCluster).ToMembers("virtual");
        ulong id = members.Single(member => member.Name == machine.Name).Id;
        RestoredMember.Write(files, Snapshots, "/data/member/wal", id, members, bump: 0, (_, _) => { });
    }

    private void RestoreBesideLeftover()
    {
        _cluster.Machines[..2].ForEach(machine => machine.Stop());
        _cluster.Until(() => _cluster[2].Running.LeaderId == 0);
        RestoreAlone(_cluster[0]);
        _joining.Join(_cluster[0], new JoinSettings([_cluster[0].ClientUrl]));
    }

    private void Bootstrap(List<VirtualMember> machines)
    {
        machines.ForEach(machine => machine.Start());
        _cluster.Until(() => machines.TrueForAll(machine => machine.Running is { IsReady: true, Cluster.Version: not null }));
    }

    private void AssertRefused(VirtualMember machine)
    {
        BootstrapException refusal = Assert.Throws<BootstrapException>(() => _cluster.Wait(_joining.Start(machine)));
        Assert.StartsWith("there are two clusters", refusal.Message, StringComparison.Ordinal);
    }
}
