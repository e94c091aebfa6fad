using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>
/// Tests etcdctl's advice on membership problems. Each test checks the printed message and then follows the advice.
/// </summary>
public sealed partial class MemberAdviceTests
{
    private const string LongTimeout = "--command-timeout=60s";

    [Fact]
    public async Task Etcdctl_explains_how_to_regain_quorum_after_a_second_member_is_added_with_a_wrong_URL()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember first = cluster.Members[0];
        Ctl ctl = Ctl.To(first);
        await ctl.RunAsync("put", "k", "kept", LongTimeout);
        string typo = Host.Loopback().PeerUrl;
        await ctl.RunAsync("member", "add", "m2", $"--peer-urls={typo}", LongTimeout);

        foreach (string[] words in (string[][])[["get", "k"], ["endpoint", "health"]])
        {
            string error = await FailureAsync(ctl, $"has never started. Start it with the peer URL {typo}", words);
            Assert.Matches("(?m)^Error: (context deadline exceeded|unhealthy cluster)\nThe cluster has no quorum", error);
            Assert.Contains("restart m1 once with --force-new-cluster", error, StringComparison.Ordinal);
        }

        await first.KillAsync();
        first.ExtraArguments.Add("--force-new-cluster");
        first.Restart();
        await PrintedCommands.AssertVotersAsync([first.Host], "k", "kept");
    }

    [Fact]
    public async Task Etcdctl_lists_the_unreachable_voters_when_the_cluster_has_no_quorum()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        Ctl ctl = Ctl.To(cluster.Members[0]);
        await ctl.UntilAsync(_ => true, "put", "k", "kept");
        await cluster.Members[1].KillAsync();
        await cluster.Members[2].KillAsync();

        string error = await FailureAsync(ctl, $"m2 is not connected at {cluster.Members[1].Host.PeerUrl}", "get", "k");
        Assert.Contains("m3 is not connected", error, StringComparison.Ordinal);
        Assert.Contains("etcdutl recover", error, StringComparison.Ordinal);
        Assert.DoesNotContain("--force-new-cluster", error, StringComparison.Ordinal);
        cluster.Members[1].Restart();
        await ctl.UntilAsync(found => found == "k\nkept\n", "get", "k");
    }

    [Fact]
    public async Task Etcdctl_reports_that_the_cluster_has_no_leader_if_a_login_fails_for_that_reason()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--bcrypt-cost=4");
        Ctl ctl = Ctl.To(cluster.Members[0]);
        await ctl.RunAsync("user", "add", "root:secret", LongTimeout);
        await ctl.RunAsync("auth", "enable", LongTimeout);
        ctl = ctl with { Options = ["--user=root:secret"] };
        await ctl.RunAsync("member", "add", "m2", $"--peer-urls={Host.Loopback().PeerUrl}", LongTimeout, "--dial-timeout=60s");
        await FailureAsync(ctl, "The cluster has no leader", "get", "k");
    }

    [Fact]
    [Interop]
    public async Task Etcdctl_reports_a_stall_if_a_login_fails_because_a_disk_hangs()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--bcrypt-cost=4",
            "--heartbeat-interval=20", "--election-timeout=200");
        Ctl ctl = Ctl.To(cluster.Members[0]);
        await ctl.RunAsync("user", "add", "root:secret", LongTimeout);
        await ctl.RunAsync("auth", "enable", LongTimeout);
        await using RunningProgram tracer =
            await FailingProgram.InjectAsync(cluster.Members[0].Program!, "fsync,fdatasync:delay_enter=600s");
        await FailureAsync(ctl, "The member makes no progress", "--user=root:secret", "member", "status");
    }

    /// <summary>Also checks that the new member can start with the ETCD_INITIAL_CLUSTER value that "member add" prints.</summary>
    [Fact]
    public async Task Member_add_warns_about_a_duplicate_member_name()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--strict-reconfig-check=false");
        Ctl ctl = Ctl.To(cluster.Members[0]);
        await ctl.RunAsync("put", "k", "kept", LongTimeout);
        var namesake = new ClusterMember("m1", Host.Loopback(), Programs.Etcd);
        cluster.Members.Add(namesake);
        Command added = await ctl.TryAsync("member", "add", "m1", $"--peer-urls={namesake.Host.PeerUrl}", LongTimeout);
        Assert.Equal(0, added.ExitCode);
        Assert.Contains($"at {cluster.Members[0].Host.PeerUrl} is also named m1", added.Error, StringComparison.Ordinal);

        namesake.Start(InitialCluster().Match(added.Output).Groups[1].Value, "existing");
        await cluster.HealthyAsync();
        await Ctl.To(namesake).RunAsync([.. Remedy().Match(added.Error).Groups[1].Value.Split(' '), LongTimeout]);
        await PrintedCommands.AssertVotersAsync([namesake.Host], "k", "kept");
    }

    /// <summary>Repeats a command until it fails with the given text, because the leader takes a while to step down.</summary>
    private static async Task<string> FailureAsync(Ctl ctl, string text, params string[] words)
    {
        Command last = new(0, "", "");
        await Eventually.HoldsAsync(async () =>
        {
            last = await ctl.TryAsync([.. words, "--command-timeout=500ms"]);
            return last.ExitCode != 0 && last.Error.Contains(text, StringComparison.Ordinal);
        }, () => last.ToString(), seconds: 30);
        return last.Error;
    }

    [GeneratedRegex("ETCD_INITIAL_CLUSTER=\"(.*)\"")]
    private static partial Regex InitialCluster();

    [GeneratedRegex("`etcdctl (.*?)`")]
    private static partial Regex Remedy();
}
