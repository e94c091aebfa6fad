using System.Net.Sockets;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>
/// Each test makes an operator's mistake with cluster membership, checks the resulting error or log message, and applies the fix
/// that the message suggests.
/// </summary>
public sealed class MemberMistakeTests
{
    [Fact]
    public async Task A_member_logs_the_address_and_the_connection_error_of_a_peer_that_never_started()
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
    public async Task A_joining_member_that_reaches_no_peer_logs_the_address_and_error_of_each_peer()
    {
        await using ClusterMember joiner = Machine("m2");
        string nobody = Host.Loopback().PeerUrl;

        joiner.Start($"m1={nobody},{joiner.PeerEntry}", "existing");

        Assert.Contains($"{nobody}: Connection refused", (await joiner.FailureAsync())["remedy"], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_member_logs_how_to_regain_quorum_after_a_second_member_is_added_with_a_wrong_URL()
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

    /// <summary>
    /// The member exits twice: first because "member add" has not been run, then because --initial-cluster omits a member.
    /// </summary>
    [Fact]
    public async Task A_new_member_logs_a_remedy_if_its_initial_cluster_flag_differs_from_the_member_list()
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
    public async Task A_member_that_joins_with_a_lower_backend_quota_than_the_cluster_logs_a_warning()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--quota-backend-bytes=200000000");
        await using ClusterMember learner = Machine("m2");
        learner.ExtraArguments.Add("--quota-backend-bytes=100000000");

        learner.Join(await Ctl.To(cluster.Members[0])
            .RunAsync("member", "add", "m2", "--learner", $"--peer-urls={learner.Host.PeerUrl}"));

        Assert.EndsWith("--quota-backend-bytes=200000000", (await learner.LineAsync("lower quota"))["remedy"],
            StringComparison.Ordinal);
    }

    /// <summary>The member fails to start. The test then follows the logged steps to check that they work.</summary>
    [Theory]
    [InlineData("new")]
    [InlineData("existing")]
    public async Task A_member_that_starts_with_a_wiped_data_directory_logs_the_steps_to_rejoin_the_cluster(string state)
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
    public async Task The_error_for_an_unsafe_membership_change_names_the_member_that_is_down()
    {
        await using TestCluster cluster = await StartThreeAsync();
        Ctl ctl = Ctl.To(cluster.Members[0]);
        string second = await IdAsync(ctl, "m2"), add = $"--peer-urls={Host.Loopback().PeerUrl}";
        await cluster.Members[2].KillAsync();
        await cluster.Members[0].LineAsync("peer became inactive");

        Command adding = await ctl.TryAsync("member", "add", "m4", add);
        Command removing = await ctl.TryAsync("member", "remove", second);

        Assert.All([adding, removing], refused =>
        {
            Assert.Contains("Error: etcdserver: unhealthy cluster\n", refused.Error, StringComparison.Ordinal);
            Assert.Matches($"member m3 .* at {cluster.Members[2].Host.PeerUrl} does not respond", refused.Error);
        });
        await ctl.FollowAsync(adding.Error);
        await ctl.UntilAsync(_ => true, "member", "add", "m4", add);
    }

    [Fact]
    public async Task A_member_restarted_with_a_new_peer_URL_logs_the_member_update_command_to_run()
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
    public async Task A_removed_member_exits_with_code_0_even_if_its_data_directory_is_wiped_immediately()
    {
        await using TestCluster cluster = await StartThreeAsync();
        ClusterMember removed = cluster.Members[2];
        Ctl ctl = Ctl.To(removed);
        string id = await IdAsync(ctl, "m3");

        // A member that has exited cannot be asked again, and on a busy machine its last response may be cut off.
        await Eventually.HoldsAsync(async () =>
            (await ctl.TryAsync("member", "remove", id)).ExitCode == 0 || removed.Program!.HasExited);
        removed.Wipe();

        Assert.Equal(0, await removed.Program!.ExitAsync());
        Assert.DoesNotContain("\"level\":\"fatal\"", removed.Program.Output, StringComparison.Ordinal);
    }

    /// <summary>
    /// A removed member must send READY=1 to systemd and then exit with code 0. Otherwise Quorate's systemd unit would restart
    /// the member in a loop. Also checks that the member logs how to add it again.
    /// </summary>
    [Fact]
    public async Task A_removed_member_exits_with_code_0_on_every_start()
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

    /// <summary>Starts three members, and waits until each knows that all have started.</summary>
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
