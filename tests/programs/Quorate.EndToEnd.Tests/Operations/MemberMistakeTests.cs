using System.Net.Sockets;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>Each test makes a mistake with a member, reads what the programs say, and follows their remedy.</summary>
public sealed class MemberMistakeTests
{
    [Fact]
    public async Task A_peer_that_was_never_reached_is_named_with_its_address_and_the_reason()
    {
        await using var cluster = new TestCluster();
        cluster.Members.AddRange([Machine("m1"), Machine("m2")]);
        (ClusterMember first, ClusterMember absent) = (cluster.Members[0], cluster.Members[1]);
        first.Start(cluster.InitialCluster);

        IReadOnlyDictionary<string, string> probe = await first.LineAsync("prober detected unhealthy status");
        IReadOnlyDictionary<string, string> waiting = await first.LineAsync("the cluster has no leader");

        Assert.Contains($"Connection refused ({absent.Host.Address}:2380)", probe["error"], StringComparison.Ordinal);
        Assert.Matches($"member m2 .* at {absent.Host.PeerUrl} has never started .*refused", waiting["error"]);
        Assert.StartsWith("start these members", waiting["remedy"], StringComparison.Ordinal);
        absent.Start(cluster.InitialCluster);
        await cluster.HealthyAsync();
    }

    [Fact]
    public async Task A_joining_member_that_reaches_nobody_names_the_addresses_and_the_reasons()
    {
        await using ClusterMember joiner = Machine("m2");
        string nobody = Host.Loopback().PeerUrl;

        joiner.Start($"m1={nobody},{joiner.PeerEntry}", "existing");

        Assert.Contains($"{nobody}: Connection refused", (await joiner.FailureAsync())["remedy"], StringComparison.Ordinal);
    }

    [Fact]
    public async Task After_a_typo_in_the_URL_of_the_second_member_the_log_says_how_to_get_the_cluster_back()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember first = cluster.Members[0];
        string typo = Host.Loopback().PeerUrl;
        await Ctl.To(first).RunAsync("put", "key", "value");
        await Ctl.To(first).RunAsync("member", "add", "m2", $"--peer-urls={typo}");

        IReadOnlyDictionary<string, string> line = await first.LineAsync("the cluster has no leader");

        Assert.Contains($"at {typo} has never started", line["error"], StringComparison.Ordinal);
        Assert.Contains("start it once with --force-new-cluster", line["remedy"], StringComparison.Ordinal);
        await first.Program!.StopAsync();
        first.ExtraArguments.Add("--force-new-cluster");
        first.Restart();
        await Ctl.To(first).UntilAsync(output => output == "key\nvalue\n", "get", "key");
    }

    [Fact]
    public async Task A_start_before_member_add_and_an_incomplete_initial_cluster_each_name_their_remedy()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd]);
        ClusterMember third = Machine("m3");
        cluster.Members.Add(third);

        third.Start(cluster.InitialCluster, "existing");
        IReadOnlyDictionary<string, string> early = await third.FailureAsync();
        Assert.EndsWith("member count is unequal", early["error"], StringComparison.Ordinal);
        Assert.StartsWith($"the cluster has no member at {third.Host.PeerUrl}", early["remedy"], StringComparison.Ordinal);
        await Ctl.To(cluster.Members[0]).FollowAsync(early["remedy"]);

        third.Start($"{cluster.Members[0].PeerEntry},{third.PeerEntry}", "existing");
        string flag = Assert.Single(Remedies.Quoted((await third.FailureAsync())["remedy"]));
        third.Start(flag["--initial-cluster=".Length..], "existing");
        await cluster.HealthyAsync();
    }

    [Fact]
    public async Task A_member_that_joins_with_a_lower_quota_warns()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--quota-backend-bytes=200000000");
        await using ClusterMember learner = Machine("m2");
        learner.ExtraArguments.Add("--quota-backend-bytes=100000000");

        learner.Join(await Ctl.To(cluster.Members[0]).RunAsync("member", "add", "m2", "--learner", $"--peer-urls={learner.Host.PeerUrl}"));

        Assert.EndsWith("--quota-backend-bytes=200000000", (await learner.LineAsync("lower quota"))["remedy"], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("new")]
    [InlineData("existing")]
    public async Task A_wiped_member_is_refused_and_its_remedy_replaces_it(string state)
    {
        await using TestCluster cluster = await StartThreeAsync();
        ClusterMember wiped = cluster.Members[2];
        await wiped.KillAsync();
        wiped.Wipe();

        wiped.Start(cluster.InitialCluster, state);
        IReadOnlyDictionary<string, string> failure = await wiped.FailureAsync();

        Assert.Matches("^member [0-9a-f]+ has already been bootstrapped$", failure["error"]);
        wiped.Join(await Ctl.To(cluster.Members[0]).FollowAsync(failure["remedy"]));
        await cluster.HealthyAsync();
    }

    [Fact]
    public async Task Changes_that_a_dead_member_makes_unsafe_are_refused_with_its_name()
    {
        await using TestCluster cluster = await StartThreeAsync();
        Ctl ctl = Ctl.To(cluster.Members[0]);
        string second = await IdAsync(ctl, "m2"), add = $"--peer-urls={Host.Loopback().PeerUrl}";
        await cluster.Members[2].KillAsync();
        await cluster.Members[0].LineAsync("peer became inactive");

        Command adding = await ctl.TryAsync("member", "add", "m4", add), removing = await ctl.TryAsync("member", "remove", second);

        Assert.All([adding, removing], refused =>
        {
            Assert.Contains("Error: etcdserver: unhealthy cluster\n", refused.Error, StringComparison.Ordinal);
            Assert.Matches($"member m3 .* at {cluster.Members[2].Host.PeerUrl} does not answer", refused.Error);
        });
        await ctl.FollowAsync(adding.Error);
        await ctl.UntilAsync(_ => true, "member", "add", "m4", add);
    }

    [Fact]
    public async Task A_member_that_has_moved_says_so_and_its_remedy_updates_its_URL()
    {
        await using TestCluster cluster = await StartThreeAsync();
        ClusterMember moved = Machine("m3");
        await using ClusterMember before = cluster.Members[2];
        cluster.Members[2] = moved;
        await before.Program!.StopAsync();
        Directory.Move(before.DataDirectory, moved.DataDirectory);

        moved.Start(cluster.InitialCluster);
        IReadOnlyDictionary<string, string> line = await moved.LineAsync("this member advertises other peer URLs");

        Assert.Contains(before.Host.PeerUrl, line["error"], StringComparison.Ordinal);
        await Ctl.To(cluster.Members[0]).FollowAsync(line["remedy"]);
        await cluster.HealthyAsync();
        Assert.Contains(moved.Host.PeerUrl, await Ctl.To(moved).RunAsync("member", "list"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_removed_member_whose_directory_is_emptied_at_once_ends_with_0()
    {
        await using TestCluster cluster = await StartThreeAsync();
        ClusterMember removed = cluster.Members[2];
        Ctl ctl = Ctl.To(removed);

        await ctl.UntilAsync(_ => true, "member", "remove", await IdAsync(ctl, "m3"));
        removed.Wipe();

        Assert.Equal(0, await removed.Program!.ExitAsync());
        Assert.DoesNotContain("\"level\":\"fatal\"", removed.Program.Output, StringComparison.Ordinal);
    }

    /// <summary>Under the shipped unit, another exit code or an exit before the notification would start it again and again.</summary>
    [Fact]
    public async Task A_removed_member_ends_with_0_at_each_start_and_says_how_to_let_it_in_again()
    {
        await using TestCluster cluster = await StartThreeAsync();
        ClusterMember removed = cluster.Members[2];
        Ctl ctl = Ctl.To(cluster.Members[0]);
        await removed.KillAsync();
        await ctl.UntilAsync(_ => true, "member", "remove", await IdAsync(ctl, "m3"));
        using var systemd = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        systemd.Bind(new UnixDomainSocketEndPoint(removed.Variables["NOTIFY_SOCKET"] = $"{removed.DataDirectory}.notify"));

        removed.Restart();
        Assert.Equal(0, await removed.Program!.ExitAsync());
        Assert.Equal("READY=1".Length, systemd.Available);
        removed.Wipe();
        removed.Restart();
        Assert.Equal(0, await removed.Program!.ExitAsync());

        removed.Join(await ctl.FollowAsync((await removed.LineAsync("server error"))["remedy"]));
        await cluster.HealthyAsync();
    }

    private static ClusterMember Machine(string name) => new(name, Host.Loopback(), Programs.Etcd);

    /// <summary>Returns when each member knows that all have started.</summary>
    private static async Task<TestCluster> StartThreeAsync()
    {
        TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        await cluster.HealthyAsync();
        return cluster;
    }

    private static async Task<string> IdAsync(Ctl ctl, string name) =>
        (await ctl.UntilAsync(_ => true, "member", "list")).Split('\n').Select(line => line.Split(", "))
        .Single(columns => columns is [_, _, string each, ..] && each == name)[0];
}
