using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Raft.Verification;
using Quorate.Replication.Membership;
using Quorate.Replication.Running;
using Quorate.Replication.Start;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Replication;
using Quorate.Storage.Files;

namespace Quorate.Replication.Tests.Start.Joining;

/// <summary>Tests members that use --join to enter a cluster which was started with --initial-cluster.</summary>
public sealed class JoinTests
{
    private static readonly TimeSpan s_long = TimeSpan.FromSeconds(20);

    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");
    private readonly JoiningCluster _joining;

    public JoinTests()
    {
        _joining = new JoiningCluster(_cluster);
        _cluster.Put(_cluster[0], "key", "acknowledged");
    }

    private IReadOnlyList<ClusterMember> Members => _cluster[0].Running.Cluster.Sorted;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Members_that_join_at_the_same_time_all_become_voters(bool losesAnswers)
    {
        _joining.LosesAnswers = losesAnswers;
        VirtualMember[] added = [_cluster.AddMachine("d"), _cluster.AddMachine("e"), _cluster.AddMachine("f")];

        Task<Member>[] starts = [.. added.Select(machine => _joining.Start(machine))];
        foreach ((VirtualMember machine, Task<Member> start) in added.Zip(starts))
        {
            _joining.Finish(machine, start);
        }

        AssertVoters("a", "b", "c", "d", "e", "f");
        Assert.DoesNotContain("remove", _joining.Requests);
    }

    [Fact]
    public void A_member_stays_a_learner_until_it_restarts_without_the_join_as_learner_flag()
    {
        VirtualMember added = _cluster.AddMachine("d");
        _joining.Join(added, new JoinSettings([_cluster[0].ClientUrl]) { StaysLearner = true });
        _cluster.RunFor(s_long);
        Assert.True(added.Running.IsLearner);
        ulong id = added.Running.Id;

        added.Crash();
        _joining.Join(added);

        AssertVoters("a", "b", "c", "d");
        Assert.Equal(id, added.Running.Id);
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, null)]
    public void After_a_restart_only_a_learner_answers_probes_before_it_serves(bool staysLearner, bool? waitsAsSpare)
    {
        VirtualMember added = _cluster.AddMachine("d");
        var settings = new JoinSettings([_cluster[0].ClientUrl]) { StaysLearner = staysLearner };
        _joining.Join(added, settings);
        added.Stop();
        var ports = new RecordedPorts();

        _cluster.Wait(_joining.Start(added, settings with { Ports = ports }));

        Assert.Equal(waitsAsSpare, ports.WaitsAsSpare);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_joining_host_deletes_the_data_that_it_has_set_aside_only_if_its_cluster_continues_that(bool isSameCluster)
    {
        VirtualMember added = _cluster.AddMachine("d");
        IFileSystem files = added.Disk.Mount();
        WriteFormerDatabase(files);
        _cluster.Until(() => _cluster.RunningMachines.All(each => each.Running.Lineage is { IsComplete: true }));
        Lineage lineage = _cluster[0].Running.Lineage!;
        new MemberMarkerFiles(files, "/data/former-member").Lineage.Write(isSameCluster ? lineage : lineage with { Run = 1 });

        _joining.Join(added);

        Assert.Equal(!isSameCluster, added.Disk.Mount().DirectoryExists("/data/former-member"));
        Assert.Equal(!isSameCluster, added.Lines.Exists(line => line.StartsWith("warn keeping the", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Data_that_is_set_aside_replaces_the_folder_of_another_cluster_only_if_its_database_is_gone(bool isGone)
    {
        _cluster.Until(() => _cluster.RunningMachines.All(each => each.Running.Lineage is { IsComplete: true }));
        (MemberOptions options, Lineage own) = (_cluster[0].Running.Options, _cluster[0].Running.Lineage!);
        _cluster[0].Stop();
        WriteFormerDatabase(options.Files, length: isGone ? 0 : 1);
        LineageFile kept = new MemberMarkerFiles(options.Files, "/data/former-member").Lineage;
        kept.Write(own with { Run = 1 });

        SpareLearnerData.In(options).SetAside();

        Assert.Equal(isGone ? own.Run : 1, kept.Read()!.Run);
        Assert.False(options.Files.FileExists(options.DatabasePath));
    }

    [Fact]
    public void A_replica_joins_although_its_quota_is_below_the_size_of_the_database()
    {
        VirtualMember added = _cluster.AddMachine("d");
        added.Adjust = options => options with { QuotaBackendBytes = 1 };

        _joining.Join(added, new JoinSettings([_cluster[0].ClientUrl]) { StaysLearner = true });

        Assert.Equal("acknowledged", _cluster.Get(added, "key"));
    }

    [Fact]
    public void A_pending_join_completes_even_if_the_member_at_the_join_URL_is_removed()
    {
        ClusterMember learner = Add(_cluster.AddMachine("absent"), isLearner: true);
        VirtualMember added = _cluster.AddMachine("d");
        Task<Member> start = _joining.Start(added, new JoinSettings([_cluster[2].ClientUrl]));
        _cluster.RunFor(s_long);
        ulong gone = _cluster[2].Running.Id;

        _cluster[2].Crash();
        _cluster.RunFor(s_long);
        _cluster.Wait(_cluster[0].Running.RemoveMemberAsync(gone, CancellationToken.None));
        _cluster.Wait(_cluster[0].Running.RemoveMemberAsync(learner.Id, CancellationToken.None));

        _joining.Finish(added, start);
        AssertVoters("a", "b", "d");
    }

    [Fact]
    public void A_member_with_data_restarts_even_if_its_join_URL_is_unreachable()
    {
        _cluster[2].Crash();

        _joining.Join(_cluster[2], new JoinSettings(["http://gone:2379"]));

        AssertVoters("a", "b", "c");
    }

    [Fact]
    public void A_member_that_lost_its_data_rejoins_with_a_new_id()
    {
        ulong former = _cluster[2].Running.Id;
        _cluster[2].Wipe();

        _joining.Join(_cluster[2]);

        AssertVoters("a", "b", "c");
        Assert.Equal([former], _cluster[0].Running.Cluster.Removed);
    }

    /// <summary>Also checks that the member leaves the advice to recover to the status, which has more evidence.</summary>
    [Fact]
    public void A_member_that_lost_its_data_waits_to_rejoin_while_the_cluster_has_no_quorum()
    {
        _cluster[1].Crash();
        _cluster[2].Wipe();

        Task<Member> start = AssertWaits(_cluster[2], "`etcdctl member status` tells whether the cluster has lost its quorum");
        Assert.DoesNotContain(_cluster[2].Lines, line => line.Contains("etcdutl recover", StringComparison.Ordinal));

        _cluster[1].Start();
        _joining.Finish(_cluster[2], start);
        AssertVoters("a", "b", "c");
    }

    /// <summary>
    /// A voter with the joining member's peer URL was added in advance. The joining member removes that voter and adds itself.
    /// </summary>
    [Fact]
    public void A_joining_member_gets_a_new_id_if_an_operator_has_already_added_its_peer_URL_as_a_voter()
    {
        VirtualMember added = _cluster.AddMachine("d");
        ClusterMember listed = Add(added, isLearner: false);

        _joining.Join(added);

        AssertVoters("a", "b", "c", "d");
        Assert.NotEqual(listed.Id, added.Running.Id);
    }

    /// <summary>The join completes after the operator adds the joining member as a learner.</summary>
    [Fact]
    public void A_joining_member_waits_for_manual_intervention_if_a_member_at_another_peer_URL_has_the_same_name()
    {
        VirtualMember namesake = _cluster.AddMachine("c");
        _cluster[2].Crash();
        Task<Member> start = AssertWaits(namesake, $"etcdctl member replace c --peer-urls={namesake.PeerUrl}");
        _cluster[2].Start();

        ClusterMember listed = Add(namesake, isLearner: true);
        _joining.Finish(namesake, start);

        AssertVoters("a", "b", "c", "c");
        Assert.Equal(listed.Id, namesake.Running.Id);
    }

    [Fact]
    public void A_joining_member_waits_for_manual_intervention_if_a_member_with_another_name_has_the_same_peer_URL()
    {
        ulong id = _cluster[2].Running.Id;
        _cluster[2].Wipe();
        _cluster[2].Adjust = options => options with { Name = "other" };

        AssertWaits(_cluster[2], $"etcdctl member remove {id:x}");
    }

    /// <summary>The clone tries to join with the name and the peer URL of the original member.</summary>
    [Theory]
    [InlineData(true, "another running member responds")]
    [InlineData(false, "no call for member c")]
    public void A_joining_member_on_another_host_does_not_replace_a_running_member_with_the_same_name_and_peer_URL(
        bool originalAnswers, string reason)
    {
        VirtualMember clone = _cluster.AddMachine("c");
        clone.Adjust = options => options with { PeerUrls = [_cluster[2].PeerUrl] };
        _cluster[2].IsConnected = originalAnswers;

        AssertWaits(clone, reason);
    }

    [Fact]
    public void A_member_fails_to_start_if_the_URLs_in_its_join_flag_belong_to_two_clusters()
    {
        VirtualMember stranger = _cluster.AddMachine("stranger"), added = _cluster.AddMachine("d");
        stranger.Adjust = options => options with { InitialCluster = [(stranger.Name, [stranger.PeerUrl])] };
        stranger.Start();
        _cluster.Until(() => stranger.Running is { IsReady: true, Cluster.Version: not null });

        var error = Assert.Throws<BootstrapException>(() =>
            _joining.Join(added, new JoinSettings([_cluster[0].ClientUrl, stranger.ClientUrl])));

        Assert.Contains($"{_cluster[0].ClientUrl} belongs to cluster {_cluster[0].Running.ClusterId:x}", error.Message);
        Assert.Contains($"{stranger.ClientUrl} to cluster {stranger.Running.ClusterId:x}", error.Message);
        Assert.Empty(_joining.Requests);
    }

    [Fact]
    public void A_member_fails_to_start_if_its_data_directory_and_its_join_URLs_belong_to_different_clusters()
    {
        VirtualMember added = _cluster.AddMachine("d");
        added.Adjust = options => options with { InitialCluster = [(added.Name, [added.PeerUrl])] };
        added.Start();
        _cluster.Until(() => added.Running.IsReady);
        ulong own = added.Running.ClusterId;
        added.Stop();

        var error = Assert.Throws<BootstrapException>(() => _joining.Join(added));

        Assert.Contains($"/data belongs to cluster {own:x}", error.Message);
        Assert.Contains($"to cluster {_cluster[0].Running.ClusterId:x}", error.Message);
        _joining.Join(added, new JoinSettings([added.ClientUrl]));
        Assert.Equal(own, added.Running.ClusterId);
    }

    /// <summary>The member logs why the URL is unreachable.</summary>
    [Theory]
    [InlineData("http://127.0.0.1:2380", true, "cannot reach a loopback address")]
    [InlineData("http://localhost:2380", true, "cannot reach a loopback address")]
    [InlineData("http://wrong:2380", false, "does not reach itself")]
    public void A_restarted_member_does_not_publish_a_new_peer_url_that_is_unreachable(
        string url, bool reachesItself, string reason)
    {
        _cluster[2].Crash();
        _cluster[2].PeerUrl = reachesItself ? url : _cluster[2].PeerUrl;
        _cluster[2].Adjust = options => options with { PeerUrls = [url] };

        _cluster.Wait(_joining.Start(_cluster[2]));
        _cluster.RunFor(s_long);

        Assert.Empty(_joining.Requests);
        Assert.Contains(_cluster[2].Lines, line => line.Contains(reason, StringComparison.Ordinal));
    }

    [Fact]
    public void A_member_restarted_with_a_new_peer_url_updates_its_url_in_the_member_list()
    {
        ulong id = _cluster[2].Running.Id;
        _cluster[2].Crash();
        _cluster[2].PeerUrl = "http://10.0.0.99:2380";

        _joining.Join(_cluster[2]);

        AssertVoters("a", "b", "c");
        Assert.Equal(["http://10.0.0.99:2380"], _cluster[0].Running.Cluster.Members[id].PeerUrls);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_removed_member_does_not_rejoin_when_it_is_restarted(bool hasEmptyLog)
    {
        VirtualMember added = _cluster.AddMachine("d");
        _cluster.Loses = message => hasEmptyLog && message.To == added.Member?.Id;
        ulong id = _cluster.Wait(_joining.Start(added)).Id;
        _cluster.RunFor(s_long);
        added.Crash();
        _cluster.RunFor(s_long);
        _cluster.Wait(_cluster[0].Running.RemoveMemberAsync(id, CancellationToken.None));

        for (int start = 0; start < 2; start++)
        {
            _cluster.Wait(_joining.Start(added));

            // Imitate the transport, which calls ReportRemoved when a peer replies that this member was removed. A member with an
            // empty log contacts no peer, so it never gets that reply.
            if (!hasEmptyLog)
            {
                added.Running.ReportRemoved(reporter: 0);
            }

            _cluster.Wait(added.Running.Stopped);
            Assert.True(added.Running.WasRemoved);
            added.Forget();
        }

        AssertVoters("a", "b", "c");
        Assert.Contains(added.Lines, line => line.Contains("to let it in again, move /data away", StringComparison.Ordinal));
    }

    [Fact]
    public void A_replaced_voter_retires_even_if_all_its_former_peers_are_gone()
    {
        var settings = new JoinSettings(["http://etcd.example:2379"]);
        foreach (VirtualMember old in _cluster.Machines[..3])
        {
            ulong id = old.Running.Id;
            old.Crash();
            _cluster.RunFor(s_long);
            _cluster.Wait(_cluster.Leader.Running.RemoveMemberAsync(id, CancellationToken.None));
            _joining.Names[settings.Urls[0]] = [.. _cluster.RunningMachines];
            _joining.Join(_cluster.AddMachine($"new-{old.Name}"), settings);
        }

        Member returned = _cluster.Wait(_joining.Start(_cluster[0], settings));
        _cluster.RunFor(s_long);

        Assert.True(returned.WasRemoved);
        Assert.DoesNotContain(_cluster[0].Lines, line => line.Contains("has lost its quorum", StringComparison.Ordinal));
    }

    [Fact]
    public void A_learner_rejoins_with_a_new_id_if_it_lost_its_disk_before_publishing_its_client_urls()
    {
        VirtualMember added = _cluster.AddMachine("d");
        _cluster.Loses = message => message.Type == MessageType.Prop;
        ulong first = _cluster.Wait(_joining.Start(added)).Id;
        _cluster.Until(() => VirtualCluster.Peek(added, "key") is not null);
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        added.Wipe();
        _cluster.Loses = null;

        _ = _joining.Run(added);
        _cluster.RunFor(s_long);

        AssertVoters("a", "b", "c", "d");
        Assert.Equal([first], _cluster[0].Running.Cluster.Removed);
    }

    [Fact]
    public void A_member_needs_a_new_id_only_after_startup_errors_that_show_it_has_lost_its_data()
    {
        MemberOptions options = _cluster[0].Running.Options;
        Exception shortLog = Assert.Throws<RaftFatalException>(() => new RaftLog(0, 0, []).CommitTo(1));

        Assert.True(MemberRunner.ShowsSpentId(shortLog));
        Assert.True(MemberRunner.ShowsSpentId(StartErrors.AlreadyStarted(1, options)));
        Assert.False(MemberRunner.ShowsSpentId(new RaftFatalException(shortLog.Message)));
        Assert.False(MemberRunner.ShowsSpentId(StartErrors.RestoredBesideOldMember(1, options, "http://b:2380")));
    }

    [Fact]
    public void A_member_with_a_database_but_no_WAL_fails_to_start_instead_of_rejoining_as_a_new_member()
    {
        _cluster[2].Stop();
        _cluster[2].Adjust = options => options with { WalDirectory = "/not-mounted" };

        var error = Assert.Throws<BootstrapException>(() => _joining.Join(_cluster[2]));

        Assert.Contains("the log is lost", error.Message);
        Assert.Contains("move /data and /not-mounted away", error.Message);
        Assert.Empty(_joining.Requests);
    }

    /// <summary>Also checks that the member still emulates the cluster's etcd version after a restart.</summary>
    [Theory]
    [InlineData(4, false)]
    [InlineData(5, false)]
    [InlineData(5, true)]
    public void A_joining_member_adopts_the_etcd_version_of_its_cluster(
        int minor, bool crashesBeforeFirstEntry)
    {
        var old = new VirtualCluster("a");
        old[0].CompatVersion = new Version(3, minor);
        old[0].Start();
        var joining = new JoiningCluster(old);
        VirtualMember added = old.AddMachine("b");
        old.Loses = _ => crashesBeforeFirstEntry;
        Assert.Equal(old[0].CompatVersion, old.Wait(joining.Start(added)).Options.CompatVersion);
        old.RunFor(s_long);

        added.Crash();
        old.Loses = null;
        joining.Join(added);

        Assert.Equal(old[0].CompatVersion, added.Running.Options.CompatVersion);
        Assert.False(added.Running.IsLearner);
    }

    [Fact]
    public void A_member_that_lost_all_data_except_its_WAL_still_emulates_the_etcd_version_of_its_cluster()
    {
        var old = new VirtualCluster("a");
        old[0].CompatVersion = new Version(3, 5);
        old[0].Start();
        var joining = new JoiningCluster(old);
        VirtualMember added = old.AddMachine("b");
        added.Adjust = options => options with { WalDirectory = "/log/wal" };
        joining.Join(added, new JoinSettings([old[0].ClientUrl]) { StaysLearner = true });
        added.Stop();

        added.Adjust = options => options with { WalDirectory = "/log/wal", DataDirectory = "/empty" };
        joining.Join(added);

        Assert.Equal(old[0].CompatVersion, added.Running.Options.CompatVersion);
    }

    [Fact]
    public void A_member_fails_to_join_if_its_compat_version_flag_is_below_the_cluster_version()
    {
        VirtualMember added = _cluster.AddMachine("d");
        added.CompatVersion = new Version(3, 5);

        var error = Assert.Throws<BootstrapException>(() =>
            _joining.Join(added, new JoinSettings([_cluster[0].ClientUrl]) { FollowsClusterVersion = false }));

        Assert.Contains("--compat-version=3.7", error.Advice);
        Assert.Empty(_joining.Requests);
    }

    [Fact]
    public void A_host_that_an_operator_has_added_as_a_learner_copies_no_data_that_it_cannot_hold()
    {
        _cluster.Put(_cluster[0], "large", new string('v', 200_000));
        _cluster.RunFor(s_long);
        VirtualMember added = _cluster.AddMachine("d");
        added.Adjust = options => options with { QuotaBackendBytes = 100_000 };
        _cluster.Wait(_cluster[0].Running.AddMemberAsync([added.PeerUrl], isLearner: true, CancellationToken.None));

        _ = AssertWaits(added, "cannot hold the data");
    }

    private ClusterMember Add(VirtualMember machine, bool isLearner)
    {
        _cluster.RunFor(s_long);
        return _cluster.Wait(_cluster[0].Running.AddMemberAsync([machine.PeerUrl], isLearner, CancellationToken.None));
    }

    /// <summary>Starts a machine, and asserts that it logs the given text and does not change the membership.</summary>
    private Task<Member> AssertWaits(VirtualMember machine, string logged)
    {
        Task<Member> start = _joining.Start(machine);
        _cluster.Until(() => machine.Lines.Exists(line => line.Contains(logged, StringComparison.Ordinal)));
        _cluster.RunFor(s_long);
        Assert.False(start.IsCompleted);
        Assert.Empty(_joining.Requests);
        return start;
    }

    private void AssertVoters(params string[] names)
    {
        Assert.All(_cluster.RunningMachines, machine => Assert.Equal("acknowledged", _cluster.Get(machine, "key")));
        Assert.Equal(names, Members.Select(member => member.Name).Order());
        Assert.DoesNotContain(Members, member => member.IsLearner);
    }

    private static void WriteFormerDatabase(IFileSystem files, int length = 1)
    {
        files.CreateDurableDirectory("/data/former-member/member/snap");
        using IFile database = files.Open("/data/former-member/member/snap/db", OpenMode.Create);
        database.SetLength(length);
    }
}
