namespace Quorate.Client.Tests;

/// <summary>A client that was given only TLS endpoints does not use the plain URLs that members advertise.</summary>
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
    public void A_running_member_is_not_removed_because_it_was_not_asked()
    {
        ModelCluster cluster = WithPlainLastMember(new(5));
        using EtcdClient client = Connect(cluster);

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

    private static EtcdClient Connect(ModelCluster cluster, string endpoints = "https://10.0.0.1:2379") =>
        new(new EtcdClientOptions
        {
            Endpoints = endpoints.Split(','),
            Tls = new(),
            Transport = cluster,
            TimeProvider = cluster.Time,
            Lookup = (_, _) => Task.FromResult<System.Net.IPAddress[]>([]),
        });
}
