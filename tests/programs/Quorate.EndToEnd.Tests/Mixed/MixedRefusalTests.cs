using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>A member that cannot join a Go etcd cluster logs the reason and the remedy, and harms no member.</summary>
[Interop]
public sealed class MixedRefusalTests
{
    /// <summary>Also checks that a member with a mismatched cluster ID logs the mismatch and keeps running.</summary>
    [Theory]
    [GoReleases(From = "3.5")]
    public async Task A_joining_member_exits_if_its_compat_version_is_older_than_the_cluster_version(string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster = await TestCluster.StartAsync([go.Etcd]);
        ClusterMember running = cluster.Members[0];
        var ctl = new Ctl(go.Etcdctl, running.Host.ClientUrl);
        await cluster.VersionDecidedAsync();

        await using var old = new ClusterMember("old", Host.Loopback(), Programs.Etcd);
        await ctl.UntilAsync(_ => true, "member", "add", old.Name, "--learner", $"--peer-urls={old.Host.PeerUrl}");
        old.ExtraArguments.Add("--compat-version=3.4");
        old.Start($"{running.PeerEntry},{old.PeerEntry}", "existing");
        await RefusesAsync(old, "incompatible with current running cluster",
            $"start this member with {go.CompatFlag} or higher");

        await using var stray = new ClusterMember("stray", Host.Loopback(), Programs.Etcd);
        stray.Start($"{running.PeerEntry},{stray.PeerEntry}", "new");
        await Eventually.HoldsAsync(() =>
            Task.FromResult(stray.Program!.Output.Contains($"cluster ID mismatch: {running.Host.PeerUrl} is of cluster ",
            StringComparison.Ordinal)), () => stray.Program!.Output);
        Assert.Contains("run `etcdctl member add stray", stray.Program!.Output, StringComparison.Ordinal);
        Assert.False(stray.Program.HasExited);
        Assert.DoesNotContain("stray", await ctl.RunAsync("member", "list"), StringComparison.Ordinal);
    }

    [Theory]
    [GoReleases]
    public async Task Calls_are_refused_beside_a_member_that_would_crash_at_their_entries(string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster = MixedClusters.Create(go.Minor, Host.Loopbacks(2), [go.Etcd, Programs.Etcd]);
        cluster.Members[1].ExtraArguments.Add("--compat-version=3.5");
        await MixedClusters.StartAsync(cluster);
        await cluster.VersionDecidedAsync();

        Command status = await Ctl.To(cluster.Members[1]).TryAsync("auth", "status", "--command-timeout=1m");
        Command downgrade = await Ctl.To(cluster.Members[1]).TryAsync("downgrade", "enable", "3.3", "--command-timeout=1m");

        Assert.Contains("invalid downgrade target version", downgrade.Error, StringComparison.Ordinal);
        Assert.Equal(go.Minor == "3.4", status.Error.Contains("unknown method AuthStatus", StringComparison.Ordinal));
        Assert.Equal("OK\n", await Ctl.To(cluster.Members[0]).RunAsync("put", "key", "value", "--command-timeout=1m"));
    }

    [Fact]
    public async Task A_downgrade_to_3_4_ends_only_when_no_member_may_run_Go_etcd_3_4()
    {
        await using TestCluster cluster =
            await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd], "--compat-version=3.5");
        await cluster.VersionDecidedAsync();
        (ClusterMember first, ClusterMember last) = (cluster.Members[0], cluster.Members[2]);
        Ctl ctl = Ctl.To(first) with { Options = ["--command-timeout=1m"] };
        using var http = new HttpClient();
        await ctl.RunAsync("downgrade", "enable", "3.4");
        foreach (ClusterMember member in cluster.Members)
        {
            await Eventually.HoldsAsync(async () => (await http.GetStringAsync($"{member.Host.ClientUrl}/version"))
                .Contains("\"etcdcluster\":\"3.4", StringComparison.Ordinal), () => member.Program!.Output);
        }

        await last.Program!.StopAsync();
        await CancelIsRefusedAsync();
        last.ExtraArguments.Clear();
        last.Executable = GoEtcd.All.First(go => go.Minor == "3.4").Etcd;
        last.Restart();
        await cluster.HealthyAsync();
        await CancelIsRefusedAsync();

        // The Go member does not stand for election in time, so a Quorate member leads when all have the target version.
        await last.Program!.StopAsync();
        last.ExtraArguments.Add("--election-timeout=50000");
        last.Restart();

        // If the leader stopped while the Go member announces itself, that member would retry only after two such timeouts.
        await cluster.HealthyAsync();
        foreach (ClusterMember member in cluster.Members[..2])
        {
            await member.Program!.StopAsync();
            member.ExtraArguments.AddRange(["--compat-version=3.4", "--downgrade-check-time=100ms"]);
            member.Restart();
        }

        await cluster.HealthyAsync();
        await Ctl.To(last).UntilAsync(_ => true, "put", "key", "value");
        Assert.Equal("true", await http.GetStringAsync($"{first.Host.PeerUrl}/downgrade/enabled"));

        await last.Program!.StopAsync();
        last.ExtraArguments.Clear();
        last.ExtraArguments.Add("--compat-version=3.4");
        last.Executable = Programs.Etcd;
        last.Restart();
        await Eventually.HoldsAsync(async () => await http.GetStringAsync($"{first.Host.PeerUrl}/downgrade/enabled") == "false");

        async Task CancelIsRefusedAsync()
        {
            await ctl.UntilAsync(_ => true, "get", "key");
            Assert.Contains("a member runs Go etcd 3.4 or does not answer; start that member with Quorate",
                (await ctl.TryAsync("downgrade", "cancel")).Error, StringComparison.Ordinal);
        }
    }

    private static async Task RefusesAsync(ClusterMember member, string reason, string remedy)
    {
        Assert.Equal(1, await member.Program!.ExitAsync());
        Assert.Contains(reason, member.Program.Output, StringComparison.Ordinal);
        Assert.Contains(remedy, member.Program.Output, StringComparison.Ordinal);
    }
}
