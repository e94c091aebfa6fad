using Quorate.Replication.Membership;
using Quorate.Replication.Running;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Replication;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;

namespace Quorate.Replication.Tests.Start.Joining;

/// <summary>Tests what a member with --join checks before it changes its cluster, and what it reports afterwards.</summary>
public sealed class MemberSettingsCheckTests
{
    private static readonly TimeSpan s_long = TimeSpan.FromSeconds(20);

    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");
    private readonly JoiningCluster _joining;

    public MemberSettingsCheckTests() => _joining = new JoiningCluster(_cluster);

    private ClusterView View => _cluster[0].Running.Cluster;

    [Fact]
    public void A_waiting_member_keeps_its_id_if_its_data_appears_and_never_starts_from_a_paused_copy()
    {
        VirtualMember late = _cluster[2];
        _cluster[1].Crash();
        late.Wipe();
        IFileSystem files = late.Disk.Mount();
        late.Adjust = options => options with { Files = files };
        DateTimeOffset written = _cluster.Time.GetUtcNow() + s_long;
        Task<Member> start = _joining.Start(late, Watching(files, _ => written));
        _cluster.RunFor(s_long);

        files.CreateDurableDirectory("/data/member/wal");
        using IFile copy = files.Open("/data/member/wal/0.wal", OpenMode.Create);
        Assert.Contains("has data", _joining[late].Founder.Describe().Obstacle);
        _cluster[1].Start();
        files.CreateDurableDirectory("/data/member/snap");
        files.Open("/data/member/snap/db", OpenMode.Create).Dispose();
        _cluster.RunFor(s_long);
        Assert.False(start.IsCompleted);
        Assert.Contains("Restart this member", _joining[late].Founder.Describe().Problem);

        written = DateTimeOffset.UnixEpoch;
        for (int second = 0; second < 20; second++)
        {
            copy.Write(second, [1]);
            _cluster.RunFor(TimeSpan.FromSeconds(1));
        }

        Assert.False(start.IsCompleted);
        Assert.Throws<DataAppearedException>(() => _cluster.Wait(start));
        Assert.Empty(_joining.Requests);
    }

    [Fact]
    public void A_member_does_not_start_from_files_that_were_copied_while_it_waited_for_DNS()
    {
        _cluster[2].Stop();
        DateTimeOffset copied = _cluster.Time.GetUtcNow().AddSeconds(1);
        IFileSystem files = _cluster[2].Disk.Mount();
        _cluster[2].Adjust = options => options with { Files = files };
        JoinSettings settings = Watching(files, _ => copied);
        _cluster.RunFor(s_long);

        AssertWaits(_cluster[2], "new or incomplete", settings);
    }

    [Fact]
    public void A_member_without_credentials_reports_that_authentication_has_ended_its_self_repair()
    {
        _cluster[2].Stop();
        _joining.Join(_cluster[2]);
        _cluster.RunFor(s_long);
        Assert.Empty(ConcernsOf(_cluster[2]));

        Protocol.InternalRaftRequest[] steps =
        [
            new() { AuthUserAdd = new() { Name = "root", Options = new() { NoPassword = true } } },
            new() { AuthUserGrantRole = new() { User = "root", Role = "root" } }, new() { AuthEnable = new() },
        ];
        Array.ForEach(steps, step => _cluster.Wait(_cluster[0].Running.ProposeAsync(step, CancellationToken.None).AsTask()));
        _cluster.RunFor(s_long);

        AssertReports(_cluster[2], ConcernKind.CannotRejoin, "--join-user");
    }

    [Fact]
    public void A_member_fails_if_it_gets_its_old_disk_back_after_it_has_rejoined()
    {
        VirtualMember machine = _cluster[2];
        machine.Stop();
        (SimulatedDisk old, machine.Disk) = (machine.Disk, new SimulatedDisk(9));
        _joining.Join(machine);
        machine.Stop();
        machine.Disk = old;

        Member member = _cluster.Wait(_joining.Start(machine));
        member.ReportRemoved(reporter: 0);
        _cluster.Wait(member.Stopped);

        Assert.False(member.WasRemoved);
        Assert.Contains("move /data away", Assert.IsType<BootstrapException>(member.Failure).Advice);
    }

    [Fact]
    public void A_member_reports_that_the_directory_of_another_join_has_replaced_its_own()
    {
        VirtualMember added = _cluster.AddMachine("d");
        _joining.Join(added);
        _cluster.RunFor(s_long);
        Assert.Empty(ConcernsOf(added));

        added.Running.Options.Record.Joined.Write("3.7", "another mark");
        _cluster.RunFor(2 * s_long);

        AssertReports(added, ConcernKind.DirectoryReplaced, "/data of d");
    }

    [Fact]
    public void A_member_does_not_announce_a_loopback_url_to_other_hosts()
    {
        VirtualMember added = Announcing("http://localhost:2380");

        AssertWaits(added, "cannot reach a loopback address");
    }

    [Fact]
    public void A_member_announces_a_client_url_on_loopback_only_on_purpose()
    {
        VirtualMember refused = _cluster.AddMachine("d"), added = _cluster.AddMachine("e");
        refused.Adjust = options => options with { ClientUrls = ["http://localhost:2379"] };
        added.Adjust = options => options with { ClientUrls = ["http://127.0.0.1:2379"] };

        AssertWaits(refused, "d announces http://localhost:2379");
        _joining.Join(added);
    }

    [Fact]
    public void A_member_that_cannot_call_its_own_name_stores_it_if_a_peer_accepts_its_certificate()
    {
        _cluster[2].Crash();
        _cluster[2].Adjust = options => options with { PeerUrls = ["http://renamed:2380"] };

        _cluster.Wait(_joining.Start(_cluster[2], new JoinSettings([_cluster[0].ClientUrl]) { NeedsPeerToCheckName = true }));
        _cluster.RunFor(s_long);

        Assert.Equal(["http://renamed:2380"], View.Members[_cluster[2].Running.Id].PeerUrls);
    }

    [Fact]
    public void A_member_that_nobody_reaches_withdraws_its_learner_so_that_another_can_rejoin()
    {
        _ = _joining.Start(Announcing("http://closed:2380"));
        _cluster.Until(() => View.Members.Count == 4);
        _cluster[2].Wipe();

        _joining.Join(_cluster[2]);

        Assert.Equal(["a", "b", "c"], View.Voters.Select(each => each.Name).Order());
    }

    [Fact]
    public void A_member_does_not_withdraw_a_learner_that_an_operator_has_added()
    {
        AddLearner("http://closed:2380");

        AssertWaits(Announcing("http://closed:2380"), "no call for");
    }

    [Fact]
    public void A_member_keeps_its_former_id_while_there_is_no_room_for_a_learner()
    {
        AddLearner("http://absent:2380");
        _cluster[2].Wipe();

        AssertWaits(_cluster[2], "waiting for this member's turn to join");

        // A learner that has not been there for long may be joining too, as after "cluster init".
        Assert.DoesNotContain(_cluster[2].Lines, line => line.Contains("--max-learners", StringComparison.Ordinal));
        Assert.Null(_joining[_cluster[2]].Founder.Describe().Problem);
        _cluster.RunFor(s_long);
        Assert.Contains(_cluster[2].Lines, line => line.Contains("use up this member's --max-learners=1"));
        Assert.Contains("--max-learners", _joining[_cluster[2]].Founder.Describe().Problem);
        Assert.Empty(_joining.Requests);
    }

    [Fact]
    public void A_member_takes_the_place_that_member_add_has_made_in_a_cluster_of_one()
    {
        var small = VirtualCluster.Started("a");
        small.Put(small[0], "key", "value");
        VirtualMember added = small.AddMachine("b");
        ulong id = small.Wait(small[0].Running.AddMemberAsync([added.PeerUrl], isLearner: false, CancellationToken.None)).Id;
        small.RunFor(s_long);

        new JoiningCluster(small).Join(added);

        Assert.Equal((id, "value"), (added.Running.Id, small.Get(added, "key")));
    }

    [Fact]
    public void A_member_reports_that_its_join_flag_leads_to_no_other_member()
    {
        _cluster[2].Crash();
        _joining.Join(_cluster[2], new JoinSettings([_cluster[2].ClientUrl, "http://gone:2379"]));
        _cluster.RunFor(3 * s_long);

        AssertReports(_cluster[2], ConcernKind.CannotRejoin, "http://gone:2379");
    }

    [Fact]
    public void A_permanent_learner_reports_that_it_blocks_all_joins()
    {
        VirtualMember added = _cluster.AddMachine("d");
        _cluster.Wait(_joining.Start(added, new JoinSettings([_cluster[0].ClientUrl]) { StaysLearner = true }));
        _cluster.RunFor(s_long);

        Assert.Contains("--max-learners", ConcernsOf(added).Single(each => each.Kind == ConcernKind.CannotRejoin).Text);
    }

    [Fact]
    public void Each_member_reports_a_connected_peer_that_it_cannot_call()
    {
        _cluster[2].IgnoresQuestions = true;
        _cluster.RunFor(s_long);
        Assert.Equal([ConcernKind.PeerUnreachable, ConcernKind.PeerUnreachable],
            ConcernsOf(_cluster[0]).Select(each => each.Kind));
        Assert.All(ConcernsOf(_cluster[0]), each => Assert.Contains(_cluster[2].PeerUrl, each.Text));

        _cluster[2].Crash();
        _cluster.RunFor(s_long);
        AssertReports(_cluster[0], ConcernKind.MemberDown, _cluster[2].PeerUrl);
    }

    [Fact]
    public void A_member_reports_that_its_compat_version_will_raise_the_cluster_version()
    {
        var old = new VirtualCluster("a");
        old[0].CompatVersion = new Version(3, 5);
        old[0].Start();
        VirtualMember added = old.AddMachine("b");

        new JoiningCluster(old).Join(added, new JoinSettings([old[0].ClientUrl]) { FollowsClusterVersion = false });
        old.RunFor(s_long);

        AssertReports(added, ConcernKind.SettingsDiffer, "--compat-version=3.7");
    }

    [Fact]
    public void A_member_reports_why_another_one_behind_its_join_flag_is_waiting()
    {
        VirtualMember added = _cluster.AddMachine("d");
        string? error = "wrong name";
        var settings = new JoinSettings([_cluster[0].ClientUrl, added.ClientUrl]);
        _cluster[2].Crash();
        _joining.Join(_cluster[2], settings);

        AssertWaits(added, error, settings with { GetCertificateError = () => error });
        AssertReports(_cluster[2], ConcernKind.JoinWaits, "d is waiting to join: wrong name");

        error = null;
        _cluster.Until(() => _cluster[2].Running.Cluster.Voters.Length == 4);
        Assert.Empty(ConcernsOf(_cluster[2]));
    }

    [Fact]
    public void A_member_with_a_corrected_url_withdraws_the_learner_of_its_earlier_run()
    {
        VirtualMember added = Announcing("http://closed:2380");
        new OwnLearnerTracker(added.Options(joins: false)).Record();
        AddLearner("http://closed:2380");
        added.Adjust = options => options;

        _joining.Join(added);

        Assert.Equal(["a", "b", "c", "d"], View.Sorted.Select(each => each.Name).Order());
    }

    [Fact]
    public void A_member_that_requires_no_client_certificates_joins_only_on_purpose_and_is_reported()
    {
        _cluster[2].Stop();
        _cluster[2].Adjust = options => options with { ClusterWideSettings = new("client-cert-auth=true same=1") };
        _cluster[2].Start();
        VirtualMember refused = _cluster.AddMachine("d"), added = _cluster.AddMachine("e");
        refused.Adjust = added.Adjust = options => options with { ClusterWideSettings = new("client-cert-auth=false same=1") };

        AssertWaits(refused, "the other members require certificates");
        _joining.Join(added, new JoinSettings([_cluster[0].ClientUrl]) { WaivedProtections = ["client-cert-auth"] });
        _cluster.RunFor(s_long);

        AssertReports(_cluster[2], ConcernKind.SettingsDiffer, "--client-cert-auth differs (c: true, ");
    }

    [Fact]
    public void A_member_that_does_not_tell_a_setting_is_not_reported_for_it()
    {
        _cluster[2].Stop();
        _cluster[2].Adjust = options => options with { ClusterWideSettings = new("audit-log=on") };
        _cluster[2].Start();
        _cluster.RunFor(s_long);

        Assert.DoesNotContain(ConcernsOf(_cluster[2]), each => each.Kind == ConcernKind.SettingsDiffer);
    }

    private static IEnumerable<Concern> ConcernsOf(VirtualMember machine) =>
        machine.Running.Verdict.Concerns.Where(each => each.Kind != ConcernKind.EvenVoters);

    private static void AssertReports(VirtualMember machine, ConcernKind kind, string text)
    {
        Concern concern = Assert.Single(ConcernsOf(machine));
        Assert.Equal(kind, concern.Kind);
        Assert.Contains(text, concern.Text);
    }

    private JoinSettings Watching(IFileSystem files, Func<string, DateTimeOffset> getChangeTime) => new([_cluster[0].ClientUrl])
    {
        EmptyDirectoryWatcher = new EmptyDirectoryWatcher(files, "/data", "/data/member/wal", _cluster.Time, getChangeTime),
    };

    private VirtualMember Announcing(string peerUrl)
    {
        VirtualMember added = _cluster.AddMachine("d");
        added.Adjust = options => options with { PeerUrls = [peerUrl] };
        return added;
    }

    private void AddLearner(string url) =>
        _cluster.Wait(_cluster[0].Running.AddMemberAsync([url], isLearner: true, CancellationToken.None));

    private void AssertWaits(VirtualMember machine, string logged, JoinSettings? settings = null)
    {
        Task<Member> start = _joining.Start(machine, settings);
        _cluster.RunFor(s_long);
        Assert.False(start.IsCompleted);
        Assert.Empty(_joining.Requests);
        Assert.Contains(machine.Lines, line => line.Contains(logged, StringComparison.Ordinal));
    }
}
