using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>What etcdctl says about mistakes with members. Each test reads the message, and then runs its remedy.</summary>
public sealed partial class MemberAdviceTests
{
    private const string Patience = "--command-timeout=60s";

    [Fact]
    public async Task A_wrong_URL_of_the_second_member_is_named_with_the_way_back()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember first = cluster.Members[0];
        Ctl ctl = Ctl.To(first);
        await ctl.RunAsync("put", "k", "kept", Patience);
        string typo = Host.Loopback().PeerUrl;
        await ctl.RunAsync("member", "add", "m2", $"--peer-urls={typo}", Patience);

        foreach (string[] words in (string[][])[["get", "k"], ["endpoint", "health"]])
        {
            string error = await FailureAsync(ctl, $"has never started: start it with the peer URL {typo}", words);
            Assert.Matches("(?m)^Error: (context deadline exceeded|unhealthy cluster)\nThe cluster has no quorum", error);
            Assert.Contains("restart m1 once with --force-new-cluster", error, StringComparison.Ordinal);
        }

        await first.KillAsync();
        first.ExtraArguments.Add("--force-new-cluster");
        first.Restart();
        await PrintedCommands.AssertVotersAsync([first.Host], "k", "kept");
    }

    [Fact]
    public async Task Dead_voters_are_named_and_starting_one_helps()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        Ctl ctl = Ctl.To(cluster.Members[0]);
        await ctl.UntilAsync(_ => true, "put", "k", "kept");
        await cluster.Members[1].KillAsync();
        await cluster.Members[2].KillAsync();

        string error = await FailureAsync(ctl, $"(m2) does not answer at {cluster.Members[1].Host.ClientUrl}", "get", "k");
        Assert.Contains("(m3) does not answer", error, StringComparison.Ordinal);
        Assert.Contains("etcdutl recover", error, StringComparison.Ordinal);
        Assert.DoesNotContain("--force-new-cluster", error, StringComparison.Ordinal);
        cluster.Members[1].Restart();
        await ctl.UntilAsync(found => found == "k\nkept\n", "get", "k");
    }

    [Fact]
    public async Task A_login_without_a_leader_says_so()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--bcrypt-cost=4");
        Ctl ctl = Ctl.To(cluster.Members[0]);
        await ctl.RunAsync("user", "add", "root:secret", Patience);
        await ctl.RunAsync("auth", "enable", Patience);
        ctl = ctl with { Options = ["--user=root:secret"] };
        await ctl.RunAsync("member", "add", "m2", $"--peer-urls={Host.Loopback().PeerUrl}", Patience, "--dial-timeout=60s");
        await FailureAsync(ctl, "The cluster has no leader", "get", "k");
    }

    [Fact]
    public async Task A_name_that_is_in_use_gives_a_warning_and_settings_that_start()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--strict-reconfig-check=false");
        Ctl ctl = Ctl.To(cluster.Members[0]);
        await ctl.RunAsync("put", "k", "kept", Patience);
        var namesake = new ClusterMember("m1", Host.Loopback(), Programs.Etcd);
        cluster.Members.Add(namesake);
        Command added = await ctl.TryAsync("member", "add", "m1", $"--peer-urls={namesake.Host.PeerUrl}", Patience);
        Assert.Equal(0, added.ExitCode);
        Assert.Contains($"at {cluster.Members[0].Host.PeerUrl} is also named m1", added.Error, StringComparison.Ordinal);

        namesake.Start(InitialCluster().Match(added.Output).Groups[1].Value, "existing");
        await cluster.HealthyAsync();
        await Ctl.To(namesake).RunAsync([.. Remedy().Match(added.Error).Groups[1].Value.Split(' '), Patience]);
        await PrintedCommands.AssertVotersAsync([namesake.Host], "k", "kept");
    }

    /// <summary>Repeats a command until it fails with a text: the leader steps down only after a while.</summary>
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
