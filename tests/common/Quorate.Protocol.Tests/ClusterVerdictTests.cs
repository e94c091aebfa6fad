using Quorate.Protocol.Verdicts;

namespace Quorate.Protocol.Tests;

/// <summary>The test data describes a cluster as a string with one letter for each member: see <see cref="Member"/>.</summary>
public sealed class ClusterVerdictTests
{
    [Theory]
    [InlineData("R", true, 0, "cannot lose a member", "")]
    [InlineData("RR", true, 0, "cannot lose a member", "even_voters")]
    [InlineData("RRC", true, 1, "can lose 1 more member", "")]
    [InlineData("RRD", true, 0, "cannot lose a member", "member_down")]
    [InlineData("RRI", true, 0, "cannot lose a member", "member_down")]
    [InlineData("RRRU", true, 0, "cannot lose a member", "never_started even_voters")]
    [InlineData("RRRRR", true, 2, "can lose 2 more members", "")]
    [InlineData("RRRr", true, 1, "can lose 1 more member", "learner_waits")]
    [InlineData("RRRd", true, 1, "can lose 1 more member", "member_down")]
    [InlineData("RSS", true, 0, "cannot lose a member", "member_down member_down")]
    [InlineData("RSSr", false, -1, "has no quorum", "no_quorum member_down member_down")]
    [InlineData("RRR", false, -1, "has no leader", "no_leader")]
    [InlineData("DDSr", false, -1, "is out of reach", "no_leader")]
    public void Only_running_voters_count_towards_the_quorum(
        string members, bool hasLeader, int tolerance, string summary, string concerns)
    {
        var verdict = new ClusterVerdict([.. members.Select(Member)], hasLeader);

        Assert.Equal((tolerance, summary, concerns),
            (verdict.FailureTolerance, verdict.Summary, string.Join(' ', verdict.Concerns.Select(each => each.KindName))));
    }

    [Theory]
    [InlineData("RRD", true, "etcdctl member replace m3")]
    [InlineData("RRI", true, null)]
    [InlineData("RRB", true, null)]
    [InlineData("RS", false, "etcdutl recover DIR...")]
    [InlineData("RU", false, null)]
    [InlineData("RRRU", true, "etcdctl member remove a4")]
    [InlineData("RRRd", true, "etcdctl member remove m4")]
    [InlineData("RRRr", true, "etcdctl member promote m4 --wait=1m")]
    [InlineData("RR", true, "etcd --name NAME --join http://m1:2379,http://m2:2379")]
    [InlineData("RDD", false, "etcdutl recover DIR...")]
    [InlineData("DDDr", false, null)]
    public void ClusterVerdict_suggests_a_command_that_fixes_the_first_cluster_problem_it_lists(
        string members, bool hasLeader, string? command) =>
        Assert.Equal(command, new ClusterVerdict([.. members.Select(Member)], hasLeader).Concerns[0].Command);

    [Fact]
    public void A_suggested_join_command_has_the_learner_limit_of_the_voters() => Assert.EndsWith(" --max-learners 3",
        new ClusterVerdict([Member('R', 0).With(new() { MaxLearners = 3 }), Member('R', 1)], true).Concerns[0].Command);

    [Theory]
    [InlineData("localhost")]
    [InlineData("10.0.0.1")]
    public void Members_with_clients_on_loopback_get_a_join_command_for_their_own_host(string peerHost)
    {
        Concern concern = new ClusterVerdict([.. "RR".Select(Member).Select((member, index) => member with
        {
            ClientUrls = [$"http://localhost:{index + 1}2379"],
            PeerUrls = [$"http://{peerHost}:{index + 1}2380"],
        })], true).Concerns[0];

        Assert.EndsWith("add one on their host", concern.Text);
        Assert.EndsWith("--join http://localhost:12379,http://localhost:22379", concern.Command);
    }

    [Fact]
    public void No_removal_is_suggested_while_a_learner_joins() => Assert.DoesNotContain("remove",
        string.Join(' ', new ClusterVerdict([.. "RRu".Select(Member)], true).Concerns), StringComparison.OrdinalIgnoreCase);

    [Theory]
    [InlineData("http://0.0.0.0:12379", "http://10.0.0.1:2380", "http://10.0.0.1:12379")]
    [InlineData("https://[::]:2379", "http://m1:2380", "https://m1:2379")]
    [InlineData("http://0.0.0.0:2379", "http://localhost:2380", "http://HOST:2379")]
    [InlineData("http://0.0.0.0:2379", "http://0.0.0.0:2380", "http://HOST:2379")]
    [InlineData("http://localhost:2379", "http://10.0.0.1:2380", null)]
    [InlineData("http://127.0.0.1:2379,http://[::1]:2379", "http://m1:2380", null)]
    [InlineData("http://127.0.0.1:1,unix://socket:0,http://10.0.0.9:2379", "http://m1:2380", "http://10.0.0.9:2379")]
    public void A_suggested_join_command_has_no_wildcard_or_loopback_address(string client, string peer, string? expected)
    {
        MemberObservation first = Member('R', 0) with { ClientUrls = client.Split(','), PeerUrls = [peer] };

        Assert.Equal($"etcd --name NAME --join {$"{expected},http://m2:2379".TrimStart(',')}",
            new ClusterVerdict([first, Member('R', 1)], true).Concerns[0].Command);
    }

    [Theory]
    [InlineData("m1")]
    [InlineData("a1")]
    [InlineData("x; reboot")]
    [InlineData("--help")]
    public void A_suggested_etcdctl_command_uses_the_member_id_if_the_name_is_ambiguous_or_unsafe_in_a_shell(string name) =>
        Assert.Equal("etcdctl member replace a3",
            new ClusterVerdict([Member('R', 0), Member('R', 1), Member('D', 2) with { Name = name }], true).Concerns[0].Command);

    /// <summary>Members whose quota is unknown are ignored.</summary>
    [Theory]
    [InlineData(100L, 100L, false)]
    [InlineData(100L, null, false)]
    [InlineData(-1L, -2L, false)]
    [InlineData(100L, 200L, true)]
    [InlineData(100L, -1L, true)]
    public void ClusterVerdict_warns_if_members_have_different_backend_quotas(long first, long? second, bool differ)
    {
        MemberObservation[] members =
            [Member('R', 0), Member('R', 1) with { Quota = first }, Member('R', 2) with { Quota = second }];

        Assert.Equal(differ, new ClusterVerdict(members, true).Concerns is [{ Kind: ConcernKind.QuotasDiffer, IsFault: false }]);
    }

    [Theory]
    [InlineData("RRR", null)]
    [InlineData("RR", "2 voters survive no more failures than 1. Remove one, or add one")]
    public void A_replica_with_a_small_quota_limits_nobody_and_awaits_no_promotion(string voters, string? concern)
    {
        MemberObservation replica = (Member('r', 5) with { Quota = 1 }).With(new() { StaysLearner = true });

        var verdict = new ClusterVerdict([.. voters.Select(Member).Select(each => each with { Quota = 2 }), replica], true);

        Assert.Equal(concern, verdict.Concerns.SingleOrDefault()?.Text);
    }

    [Fact]
    public void ClusterVerdict_reports_the_same_alarm_on_several_members_as_one_problem() => Assert.True(
        new ClusterVerdict([Member('R', 0)], true, ["NOSPACE", "NOSPACE"]).Concerns
            is [{ Kind: ConcernKind.Alarm, IsFault: true }]);

    [Theory]
    [InlineData(true, "other words", true)]
    [InlineData(false, "Keys fill the memory", false)]
    [InlineData(false, "Keys take 80 % of their memory", false)]
    public void The_advice_for_NOSPACE_follows_what_a_member_reports_of_its_memory(bool isFull, string text, bool blamesMemory)
    {
        MemberFinding finding = new Concern(ConcernKind.MemoryLow, 1, text) { IsMemoryFull = isFull }.ToFinding();
        var verdict = new ClusterVerdict([Member('R', 0).With(new() { Findings = { finding } })], true, ["NOSPACE"]);

        Concern alarm = verdict.Concerns.Single(concern => concern.Kind == ConcernKind.Alarm);
        Assert.Equal(blamesMemory, alarm.Text.Contains("memory", StringComparison.Ordinal));
    }

    [Fact]
    public void ClusterVerdict_reports_each_finding_of_the_members_once_and_faults_first()
    {
        Concern shared = new(ConcernKind.SettingsDiffer, 0, "shared"), fault = new(ConcernKind.PeerUnreachable, 0xa1, "fault");
        Concern later = Concern.From(new() { Kind = 1000, Text = "later" });
        MemberObservation[] members =
        [
            Member('R', 0) with { Findings = [shared, later] }, Member('R', 1),
            Member('R', 2) with { Findings = [shared, Concern.From(fault.ToFinding())] },
        ];

        Assert.Equal([fault, shared, new(ConcernKind.Other, 0, "later")], new ClusterVerdict(members, true).Concerns);
    }

    [Theory]
    [InlineData(false, @"(the\u001b error). Start it")]
    [InlineData(true, @"TLS fails (the\u001b error). If it has missed a rotation")]
    public void An_absent_member_is_shown_with_the_last_dial_error_and_is_not_replaced_for_its_TLS(bool isRefused, string text)
    {
        MemberObservation absent = Member('R', 2) with { Condition = MemberCondition.Down };
        MemberObservation witness = Member('R', 0).With(new()
        {
            Secret = new(),
            Contacts = { new Verdicts.Contact { MemberId = absent.Id, DialError = "the\e error", IsTlsRefused = isRefused } },
        });

        Concern concern = Assert.Single(new ClusterVerdict([witness, Member('R', 1), absent], true).Concerns);

        Assert.Contains(text, concern.Text);
        Assert.Equal(isRefused, concern.Command is null);
    }

    /// <param name="cuts">Pairs of indexes: the first member cannot call the second.</param>
    [Theory]
    [InlineData("RRR", "12 21", 0)]
    [InlineData("RRR", "12", 0)]
    [InlineData("RRRr", "13 31", 1)]
    [InlineData("RRRRR", "12", 2)]
    [InlineData("RRRRR", "12 13 23", 1)]
    [InlineData("RRRRR", "13 14 23 24", 0)]
    [InlineData("RRRRD", "04 14 24 34", 1)]
    public void Voters_that_cannot_reach_each_other_are_no_spare_quorum(string members, string cuts, int tolerance)
    {
        MemberObservation[] observed = [.. members.Select((letter, index) => Member(letter, index) with
        {
            Findings = [.. cuts.Split(' ').Where(cut => cut[0] - '0' == index)
                .Select(cut => new Concern(ConcernKind.PeerUnreachable, Member('R', cut[1] - '0').Id, cut))],
        })];

        Assert.Equal(tolerance, new ClusterVerdict(observed, true).FailureTolerance);
    }

    /// <param name="letter">The first letter of a MemberCondition, such as R for Running; lower case for a learner.</param>
    private static MemberObservation Member(char letter, int index)
    {
        MemberCondition condition =
            Enum.GetValues<MemberCondition>().Single(each => $"{each}"[0] == char.ToUpperInvariant(letter));
        string name = $"m{index + 1}";
        return new(0xa1 + (ulong)index, condition == MemberCondition.Unstarted ? "" : name, [$"http://{name}:2380"],
            [$"http://{name}:2379"], char.IsLower(letter), condition);
    }
}
