using Quorate.Client.Members;

namespace Quorate.Client.Tests;

/// <summary>A client that was given only TLS endpoints sends no credentials or values to the plain URLs of members.</summary>
public sealed class PlainUrlTests
{
    [Theory]
    [InlineData("https://10.0.0.1:443", "http://a,https://a", "http://b,https://b", "https://a,https://b")]
    [InlineData("https://10.0.0.1:443", "https://a", "http://b", "https://a,https://10.0.0.1:443")]
    [InlineData("https://10.0.0.1:443", "HTTP://a", "http://user:pw@b", "https://10.0.0.1:443")]
    [InlineData("10.0.0.1:443", "http://a", "http://b", "10.0.0.1:443")]
    [InlineData("https://10.0.0.1:443,http://10.0.0.2", "https://a", "http://b", "https://a,http://b")]
    public async Task A_refresh_keeps_the_given_endpoints_in_place_of_plain_URLs(
        string given, string first, string second, string expected)
    {
        var cluster = new ModelCluster(2);
        (cluster[1].ClientUrls, cluster[2].ClientUrls) = (first.Split(','), second.Split(','));
        await using EtcdClient client = Connect(cluster, given);

        await client.UseMembersAsync();

        Assert.Equal(expected.Split(','), client.Connection.Endpoints.Names);
    }

    [Theory]
    [InlineData(false, true, MemberCondition.Silent, ConcernKind.Other)]
    [InlineData(true, true, MemberCondition.Connected, null)]
    [InlineData(true, false, MemberCondition.Down, ConcernKind.MemberDown)]
    public void A_member_without_TLS_is_down_only_if_its_peers_say_so(
        bool tellsContacts, bool runs, MemberCondition condition, ConcernKind? kind)
    {
        ModelCluster cluster = WithPlainLastMember(new(3) { TellsContacts = tellsContacts });
        cluster[3].IsRunning = runs;
        using EtcdClient client = Connect(cluster);

        ClusterVerdict verdict = cluster.Run(client.GetVerdictAsync)!;

        Concern? concern = verdict.Concerns.SingleOrDefault();
        Assert.Equal((condition, kind), (verdict.Members[2].Condition, concern?.Kind));
        Assert.Equal(runs ? null : "etcdctl member replace m3", concern?.Command);
    }

    [Fact]
    public void Without_a_login_the_members_behind_a_balancer_that_ends_TLS_are_asked_and_a_learner_is_promoted()
    {
        var cluster = new ModelCluster(3);
        using EtcdClient client = Connect(cluster, token: null);
        var replacement = new MemberReplacement("m3") { NewPeerUrls = [ModelCluster.PeerUrl(9)] };

        Assert.Empty(cluster.Run(client.GetVerdictAsync)!.Concerns);
        cluster.Run(token => client.ReplaceMemberAsync(replacement, null, token), () =>
        {
            cluster.Start(9, "m3");
            return true;
        });

        Assert.Equal(["add 9", "promote 9", "remove 3"], cluster.Changes);
    }

    [Fact]
    public void A_silent_plain_URL_is_a_fault_if_another_one_answers()
    {
        var cluster = new ModelCluster(3);
        cluster[3].IsRunning = false;
        using EtcdClient client = Connect(cluster, token: null);

        Assert.Equal(ConcernKind.MemberDown, Assert.Single(cluster.Run(client.GetVerdictAsync)!.Concerns).Kind);
    }

    [Fact]
    public void A_plain_URL_that_members_share_like_localhost_shows_no_fault()
    {
        var cluster = new ModelCluster(3);
        cluster[3].ClientUrls = cluster[2].ClientUrls;
        using EtcdClient client = Connect(cluster, token: null);

        Assert.Contains("cannot be asked", Assert.Single(cluster.Run(client.GetVerdictAsync)!.Concerns).Text);
    }

    [Fact]
    public void An_interceptor_counts_as_a_login_because_it_may_add_credentials()
    {
        ModelCluster cluster = WithPlainLastMember(new(3));
        using EtcdClient anonymous = Connect(cluster, token: null);
        using var client = new EtcdClient(anonymous.Options with { Interceptors = [new CallObserver((_, _) => { })] });

        Assert.Equal(MemberCondition.Silent, cluster.Run(client.GetVerdictAsync)!.Members[2].Condition);
    }

    /// <summary>The leader has only a plain URL, where it would refuse a client that is known by its certificate.</summary>
    [Theory]
    [InlineData(typeof(Protocol.MemberListRequest))]
    [InlineData(typeof(Protocol.MemberAddRequest))]
    public void Only_the_status_is_asked_at_a_plain_URL(Type request)
    {
        ModelCluster cluster = WithPlainLastMember(new(3));
        (cluster.Leader, cluster[3].DemandsUserFor) = (cluster[3].Id, request);
        using EtcdClient client = Connect(cluster, token: null);

        cluster.Run(token => client.ReplaceMemberAsync(new("m2") { NewPeerUrls = [ModelCluster.PeerUrl(9)] }, null, token));

        Assert.Equal(["add 9"], cluster.Changes);
    }

    [Theory]
    [InlineData(true, false, MemberCondition.Connected)]
    [InlineData(false, false, MemberCondition.Running)]
    [InlineData(false, true, MemberCondition.Silent)]
    public void A_plain_URL_is_asked_only_if_no_peer_reports_and_its_silence_is_no_fault(
        bool tellsContacts, bool isHidden, MemberCondition condition)
    {
        ModelCluster cluster = WithPlainLastMember(new(3) { TellsContacts = tellsContacts });
        cluster[3].IsHidden = isHidden;
        using EtcdClient client = Connect(cluster, token: null);

        ClusterVerdict verdict = cluster.Run(client.GetVerdictAsync)!;

        Assert.Equal(condition, verdict.Members[2].Condition);
        Assert.DoesNotContain(verdict.Concerns, concern => concern.IsFault);
    }

    [Theory]
    [InlineData("t")]
    [InlineData(null)]
    public void A_running_member_is_not_removed_because_its_plain_URL_is_out_of_reach(string? login)
    {
        ModelCluster cluster = WithPlainLastMember(new(5));
        cluster[5].IsHidden = login is null;
        using EtcdClient client = Connect(cluster, token: login);

        Assert.Throws<ArgumentException>(() => cluster.Run(token => client.ReplaceMemberAsync(new("m5"), null, token)));

        Assert.Empty(cluster.Changes);
    }

    [Fact]
    public void A_suggested_join_command_has_no_plain_URL()
    {
        ModelCluster cluster = WithPlainLastMember(new(2) { TellsContacts = true });
        using EtcdClient client = Connect(cluster, "10.0.0.1:443");

        ClusterVerdict verdict = cluster.Run(client.GetVerdictAsync)!;

        Assert.EndsWith("--join https://10.0.0.1:2379,https://10.0.0.1:443", Assert.Single(verdict.Concerns).Command);
    }

    private static ModelCluster WithPlainLastMember(ModelCluster cluster)
    {
        cluster.Members[..^1].ForEach(member => member.ClientUrls = [$"https://10.0.0.{member.Host}:2379"]);
        return cluster;
    }

    private static EtcdClient Connect(ModelCluster cluster, string endpoints = "https://10.0.0.1:2379", string? token = "t") =>
        new(new EtcdClientOptions
        {
            Endpoints = endpoints.Split(','),
            Tls = new(),
            Token = token,
            Transport = cluster,
            TimeProvider = cluster.Time,
            Lookup = (_, _) => Task.FromResult<System.Net.IPAddress[]>([]),
        });
}
