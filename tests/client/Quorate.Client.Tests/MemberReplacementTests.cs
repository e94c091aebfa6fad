using Quorate.Client.Members;

namespace Quorate.Client.Tests;

/// <summary>Tests replacing and adding members, and reporting their health, against <see cref="ModelCluster"/>.</summary>
public sealed class MemberReplacementTests : IProgress<MemberChangeProgress>
{
    private const int NewHost = 9;

    private readonly List<MemberChangeProgress> _reports = [];

    public static TheoryData<int, bool, bool, string> Cases => new()
    {
        { 1, true, false, "add 9, promote 9, lead 9, remove 1" },
        { 3, true, false, "add 9, promote 9, remove 3" },
        { 3, false, false, "remove 3, add 9, promote 9" },
        { 3, false, true, "remove 3, add 9, promote 9" },
        { 5, false, true, "remove 5, add 9, promote 9" },

        // The client cannot be sure that member 5 is dead, because Go etcd does not report when it last heard from a peer. So the
        // client removes member 5 last. This works because a cluster of five accepts a learner even with one member down.
        { 5, false, false, "add 9, promote 9, remove 5" },
    };

    void IProgress<MemberChangeProgress>.Report(MemberChangeProgress value) => _reports.Add(value);

    [Theory]
    [MemberData(nameof(Cases))]
    public void Each_step_of_a_member_replacement_happens_once_even_if_every_response_is_lost(
        int voters, bool runs, bool tellsContacts, string changes)
    {
        var cluster = new ModelCluster(voters) { TellsContacts = tellsContacts, LosesAnswers = true };
        cluster[voters].IsRunning = runs;

        MemberInfo? added = Replace(cluster, $"m{voters}", NewHost, () => cluster.Start(NewHost, $"m{voters}"));

        Assert.Equal(changes, Changes(cluster));
        Assert.Equal((cluster[NewHost].Id, false), (added!.Id, added.IsLearner));
    }

    /// <summary>Running a finished replacement again must change nothing.</summary>
    [Theory]
    [MemberData(nameof(Cases))]
    public void A_member_replacement_can_be_resumed_after_any_step(
        int voters, bool runs, bool tellsContacts, string changes)
    {
        var cluster = new ModelCluster(voters) { TellsContacts = tellsContacts };
        cluster[voters].IsRunning = runs;
        var replacement = new MemberReplacement($"m{voters}") { NewPeerUrls = [ModelCluster.PeerUrl(NewHost)] };
        MemberInfo? added = null;
        for (int run = 0; run < 6; run++)
        {
            using EtcdClient client = cluster.Connect(1, NewHost);
            int before = cluster.Changes.Count;
            cluster.Start(NewHost, $"m{voters}");
            added = cluster.Run(token => client.ReplaceMemberAsync(replacement, null, token),
                () => cluster.Changes.Count == before);
        }

        Assert.Equal(changes, Changes(cluster));
        Assert.Equal(cluster[NewHost].Id, added!.Id);
    }

    [Fact]
    public void A_new_member_that_is_down_is_not_mistaken_for_the_member_being_replaced()
    {
        var cluster = new ModelCluster(3);
        Replace(cluster, "m3", NewHost, () => cluster.Start(NewHost, "m3"));
        cluster.Changes.Clear();
        cluster[NewHost].IsRunning = false;

        var error = Assert.Throws<ArgumentException>(() => Replace(cluster, "m3", NewHost));

        Assert.Contains($"member replace {cluster[NewHost].Id:x} --peer-urls=http://10.0.0.9:2380", error.Message);
        Assert.Empty(cluster.Changes);
    }

    /// <summary>Repeating the replacement must change nothing.</summary>
    [Fact]
    public void A_dead_member_can_be_replaced_by_a_member_with_the_same_peer_URL()
    {
        var cluster = new ModelCluster(3);
        cluster[3].IsRunning = false;
        string id = $"{cluster[3].Id:x}";

        MemberInfo? added = Replace(cluster, id, 3, () => cluster.Start(3, "m3"));

        Assert.Equal(added, Replace(cluster, id, 3));
        cluster[3].IsRunning = false;
        Assert.Contains("is a voter already, but it is not up",
            Assert.Throws<ArgumentException>(() => Replace(cluster, id, 3)).Message);
        Assert.Equal("remove 3, add 3, promote 3", Changes(cluster));
    }

    /// <summary>
    /// Also checks that a later call of ReplaceMemberAsync promotes the new member, once that member has joined as a learner.
    /// </summary>
    [Fact]
    public void A_replacement_without_new_peer_URLs_removes_the_dead_member_and_adds_none()
    {
        var cluster = new ModelCluster(3);
        cluster[3].IsRunning = false;

        Assert.Null(Replace(cluster, "m3", null));
        Assert.Equal(["http://10.0.0.1:2379", "http://10.0.0.2:2379"], _reports[^1].JoinUrls);
        Assert.Null(Replace(cluster, "m3", null));
        cluster.Members.Add(new(77, NewHost) { Name = "m3", IsLearner = true, IsRunning = true });

        Assert.Equal(77UL, Replace(cluster, "m3", null)!.Id);
        Assert.Equal("remove 3, promote 9", Changes(cluster));
    }

    /// <summary>The new member must be added and promoted before the old member is removed.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_member_replacement_treats_the_old_member_as_running_if_it_is_reachable_only_by_its_peers(
        bool tellsContacts)
    {
        var cluster = new ModelCluster(3) { TellsContacts = tellsContacts };
        cluster[3].IsHidden = true;

        Assert.Throws<ArgumentException>(() => Replace(cluster, "m3", null));
        Assert.Throws<ArgumentException>(() => Replace(cluster, $"{cluster[3].Id:x}", 3));
        Replace(cluster, "m3", NewHost, () => cluster.Start(NewHost, "m3"));

        Assert.Equal("add 9, promote 9, remove 3", Changes(cluster));
    }

    [Fact]
    public void A_member_replacement_does_not_treat_the_old_member_as_dead_if_it_fails_and_recovers_repeatedly()
    {
        var cluster = new ModelCluster(3);
        int steps = 0;
        cluster[3].IsRunning = false;

        Replace(cluster, "m3", NewHost, () => cluster[3].IsRunning = steps++ % 100 >= 90);

        Assert.Equal("add 9", Changes(cluster));
    }

    [Fact]
    public void A_running_member_is_not_replaced_while_another_voter_is_down()
    {
        var cluster = new ModelCluster(5);
        cluster[2].IsRunning = false;

        Assert.Null(Replace(cluster, "m3", NewHost, () => cluster.Start(NewHost, "m3")));
        Assert.Equal("add 9, promote 9", Changes(cluster));
        Assert.StartsWith("Waiting: voter m2 is not up", _reports[^1].Text);

        cluster[2].IsRunning = true;
        Assert.NotNull(Replace(cluster, "m3", NewHost));
        Assert.Equal("remove 3", cluster.Changes[^1]);
    }

    [Theory]
    [InlineData(true, 95UL, true, "add 9")]
    [InlineData(false, null, true, "add 9")]
    [InlineData(false, null, false, "add 9")]
    [InlineData(true, null, false, "add 9, remove 3")]
    public void The_old_member_is_kept_if_its_replacement_lags_or_has_died(
        bool runs, ulong? applied, bool isLearner, string changes)
    {
        var cluster = new ModelCluster(3);

        Replace(cluster, "m3", NewHost, () =>
        {
            ModelCluster.ModelMember added = cluster[NewHost];
            (added.Name, added.IsRunning, added.Applied, added.IsLearner) = ("m3", runs, applied, isLearner);
        });

        Assert.Equal(changes, Changes(cluster));
    }

    [Fact]
    public void A_member_replacement_fails_with_recovery_advice_if_the_cluster_has_no_quorum()
    {
        var cluster = new ModelCluster(3);
        cluster[2].IsRunning = cluster[3].IsRunning = false;

        var error = Assert.Throws<EtcdException>(() => Replace(cluster, "m3", NewHost));

        Assert.Equal(EtcdErrorKind.NoLeader, error.Kind);
        Assert.Contains("etcdutl recover", error.Advice);
        Assert.Empty(cluster.Changes);
    }

    [Theory]
    [InlineData("m33", NewHost, null, "no member has the name or ID m33; the members are m1, m2, m3, m4")]
    [InlineData("1100000000000033", NewHost, null, "no member has the name or ID 1100000000000033")]
    [InlineData("m3", null, "m2", "m2 at http://10.0.0.2:2380 is a voter already")]
    [InlineData("m3", 2, null, "http://10.0.0.2:2380 is the peer URL of m2, not of m3")]
    [InlineData("m3", NewHost, "m2", "member 1100000000000002 at http://10.0.0.2:2380 is named m2 already")]
    [InlineData("m3", null, null, "m3 is running")]
    [InlineData("m4", NewHost, null, "m4 is a learner")]
    [InlineData("m4", null, null, "m4 is a learner")]
    public void A_member_replacement_with_invalid_arguments_is_rejected_before_any_membership_change(
        string member, int? host, string? name, string message)
    {
        var cluster = new ModelCluster(4);
        cluster[4].IsLearner = true;

        Assert.StartsWith(message, Assert.Throws<ArgumentException>(() => Replace(cluster, member, host, name: name)).Message);
        Assert.Empty(cluster.Changes);
    }

    [Fact]
    public void Replacing_a_member_by_name_is_rejected_if_two_members_have_that_name()
    {
        var cluster = new ModelCluster(3);
        cluster[2].Name = "m3";

        Assert.StartsWith("2 members are named m3",
            Assert.Throws<ArgumentException>(() => Replace(cluster, "m3", NewHost)).Message);
    }

    [Fact]
    public void The_suggested_initial_cluster_flag_lists_the_old_member_by_id_if_the_new_member_has_the_same_name()
    {
        Replace(new ModelCluster(1), "m1", NewHost);

        Assert.Equal([MemberChangeStep.Added, MemberChangeStep.WaitingForStart], _reports.Select(report => report.Step));
        Assert.Equal("1100000000000001=http://10.0.0.1:2380,m1=http://10.0.0.9:2380", _reports[1].Addition!.InitialCluster("m1"));
    }

    [Fact]
    public void AddAndPromoteMemberAsync_is_idempotent_even_if_responses_are_lost()
    {
        var cluster = new ModelCluster(3) { LosesAnswers = true };
        using EtcdClient client = cluster.Connect(2);
        for (int run = 0; run < 2; run++)
        {
            Assert.NotNull(cluster.Run(
                token => client.AddAndPromoteMemberAsync("m9", [ModelCluster.PeerUrl(NewHost)], null, token),
                Always(() => cluster.Start(NewHost, "m9"))));
        }

        Assert.Equal("add 9, promote 9", Changes(cluster));
    }

    [Fact]
    public void AddAndPromoteMemberAsync_rejects_an_existing_voter_that_is_down()
    {
        var cluster = new ModelCluster(3);
        cluster[3].IsRunning = false;
        using EtcdClient client = cluster.Connect(1);

        var error = Assert.Throws<ArgumentException>(() =>
            cluster.Run(token => client.AddAndPromoteMemberAsync("m3", [ModelCluster.PeerUrl(3)], null, token)));

        Assert.EndsWith($"etcdctl member replace {cluster[3].Id:x} --peer-urls=http://10.0.0.3:2380", error.Message);
    }

    [Fact]
    public void An_existing_voter_counts_as_the_new_member_only_if_its_name_and_its_URL_are_given()
    {
        var cluster = new ModelCluster(4);

        Assert.Contains("--name=m4 --peer-urls=http://10.0.0.4:2380",
            Assert.Throws<ArgumentException>(() => Replace(cluster, "m3", null, name: "m4")).Message);
        Assert.Empty(cluster.Changes);

        Assert.Equal("m4", Replace(cluster, "m3", 4, name: "m4")!.Name);
        Assert.Equal("remove 3", Changes(cluster));
    }

    [Fact]
    public void GetVerdictAsync_counts_a_stalled_follower_as_down_only_if_it_lags_behind_the_leader()
    {
        var cluster = new ModelCluster(3);
        cluster[3].IsStalled = true;
        using EtcdClient client = cluster.Connect(3);

        ClusterVerdict verdict = cluster.Run(client.GetVerdictAsync)!;
        Assert.Equal((0, MemberCondition.Behind), (verdict.FailureTolerance, verdict.Members[2].Condition));

        cluster[1].IsStalled = true;
        Assert.Equal(3, cluster.Run(client.GetVerdictAsync)!.VotersUp);
    }

    /// <summary>The cluster health report must still list the diverged member as a fault.</summary>
    [Fact]
    public void A_member_with_diverged_data_still_counts_toward_the_quorum()
    {
        var cluster = new ModelCluster(3) { TellsContacts = true };
        cluster[3].HasDiverged = true;
        using EtcdClient client = cluster.Connect(1);

        ClusterVerdict verdict = cluster.Run(client.GetVerdictAsync)!;

        Assert.Equal(1, verdict.FailureTolerance);
        Assert.True(verdict.Concerns is [{ Kind: ConcernKind.Diverged, IsFault: true, Command: "etcdctl member replace m3" }]);
    }

    [Theory]
    [InlineData(30, true)]
    [InlineData(2, false)]
    public void Adding_a_member_waits_until_the_cluster_is_healthy_or_the_call_times_out(int seconds, bool succeeds)
    {
        var cluster = new ModelCluster(3);
        using EtcdClient client = cluster.Connect(1);
        cluster[3].IsRunning = false;
        int steps = 0;

        Exception? error = Record.Exception(() => cluster.Run(
            token => client.AddMemberAsync([ModelCluster.PeerUrl(NewHost)], false, TimeSpan.FromSeconds(seconds), token),
            Always(() => cluster[3].IsRunning = ++steps > 50)));

        Assert.Equal(succeeds ? null : "etcdserver: unhealthy cluster", (error as EtcdException)?.Detail);
        Assert.Equal(succeeds ? "add 9" : "", Changes(cluster));
    }

    [Fact]
    public void WaitForMemberAsync_keeps_waiting_for_a_new_member_while_the_cluster_has_no_quorum()
    {
        var cluster = new ModelCluster(1);
        using EtcdClient client = cluster.Connect(1);
        cluster.Members.Add(new(77, NewHost));

        Assert.Null(cluster.Run(token => client.WaitForMemberAsync(77, token)));
        Assert.Equal("m9",
            cluster.Run(token => client.WaitForMemberAsync(77, token), Always(() => cluster.Start(9, "m9")))!.Name);
        Assert.Equal(EtcdErrorKind.MemberNotFound,
            Assert.Throws<EtcdException>(() => cluster.Run(token => client.WaitForMemberAsync(78, token))).Kind);
    }

    [Theory]
    [InlineData(false, "Running 0 0, Running 0 30, Running 0 0, Silent  , Silent  ", 0)]
    [InlineData(true, "Running 0 0, Running 0 30, Running 0 0, Connected 20 , Down 60000 ", 1)]
    public void The_cluster_health_report_shows_each_members_lag_and_last_contact_time(
        bool tellsContacts, string members, int tolerance)
    {
        var cluster = new ModelCluster(5) { TellsContacts = tellsContacts };
        (cluster[2].Applied, cluster[4].IsHidden, cluster[5].IsRunning) = (70, true, false);
        using EtcdClient client = cluster.Connect(2);

        ClusterVerdict verdict = cluster.Run(client.GetVerdictAsync)!;

        Assert.Equal(members, string.Join(", ",
            verdict.Members.Select(each => $"{each.Condition} {each.LastContact?.TotalMilliseconds} {each.Lag}")));
        Assert.Equal(tolerance, verdict.FailureTolerance);
    }

    [Fact]
    public void Member_objects_have_value_equality_and_a_readable_ToString()
    {
        static MemberInfo Member(string peer) => new(0xab, "m1", [peer, "http://b:1"], ["http://a:2"], false);

        Assert.Single(new HashSet<MemberInfo> { Member("http://a:1"), Member("http://a:1") });
        Assert.NotEqual(Member("http://a:1"), Member("http://c:1"));
        Assert.Equal("MemberInfo { Id = ab, Name = m1, PeerUrls = [http://a:1, http://b:1], ClientUrls = [http://a:2], "
            + "IsLearner = False }", Member("http://a:1").ToString());
    }

    private static string Changes(ModelCluster cluster) => string.Join(", ", cluster.Changes);

    private static Func<bool> Always(Action? action) => () =>
    {
        action?.Invoke();
        return true;
    };

    private MemberInfo? Replace(ModelCluster cluster, string member, int? host, Action? meanwhile = null, string? name = null)
    {
        using EtcdClient client = cluster.Connect(1);
        var replacement = new MemberReplacement(member)
        {
            NewPeerUrls = host is null ? [] : [ModelCluster.PeerUrl(host.Value)],
            NewName = name,
        };
        return cluster.Run(token => client.ReplaceMemberAsync(replacement, this, token), Always(meanwhile));
    }
}
