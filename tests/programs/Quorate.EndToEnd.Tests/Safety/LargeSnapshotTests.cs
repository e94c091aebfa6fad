using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Mixed;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>
/// Adds a member to a cluster whose database is so large that the leader transfers the database file separately, before it sends
/// the Raft snapshot.
/// </summary>
public sealed class LargeSnapshotTests
{
    [Theory]
    [Interop]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_interrupted_snapshot_transfer_resumes_if_the_receiving_member_still_has_the_partial_file(bool losesPart)
    {
        // Slow down the new member's disk writes, so that the test has time to interrupt the database transfer.
        using var slow = new FailingProgram(Programs.Etcd, "pwrite64:delay_enter=30000");
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], Ballast.Flags);
        ClusterMember leader = cluster.Members[0], added = new("added", Host.Loopback(), slow.Path);
        await Ballast.WriteAsync(leader, megabytes: 100);
        await using var load = new WriteLoad([leader], writers: 1);
        await AddLearnerAsync(cluster, added);

        using var http = new HttpClient();
        await Eventually.HoldsAsync(async () => Regex.IsMatch(await http.GetStringAsync($"{leader.Host.ClientUrl}/metrics"),
            """quorate_snapshot_transfer_done_bytes\{direction="send".*\} [1-9]"""), () => leader.Program!.Output);
        await added.KillAsync();
        string part = Assert.Single(Directory.GetFiles($"{added.DataDirectory}/member/snap", "db.tmp.staged-*"));
        string file = await InodeAsync(part);
        if (losesPart)
        {
            File.Move(part, $"{added.DataDirectory}.lost");
        }

        added.Executable = Programs.Etcd;
        added.Restart();
        await PromoteAsync(cluster, added);
        await load.StopAsync();
        await load.AssertAllThereAsync(added);
        await cluster.AssertEqualHashesAsync();
        Assert.Equal(!losesPart, file == await InodeAsync($"{added.DataDirectory}/member/snap/db"));
        Assert.Matches("\"resumes-at-bytes\":[1-9]", leader.Program!.Output);
        Assert.Empty(Directory.GetFiles($"{added.DataDirectory}/member/snap", "*tmp*"));
    }

    [Theory]
    [GoReleases]
    public async Task A_Go_etcd_member_receives_the_whole_database_in_one_snapshot(string release)
    {
        var go = GoEtcd.Of(release);
        var added = new ClusterMember("added", Host.Loopback(), go.Etcd);
        await using TestCluster cluster =
            await TestCluster.StartAsync([Programs.Etcd], [.. Ballast.Flags, go.CompatFlag]);
        await Ballast.WriteAsync(cluster.Members[0], megabytes: 30);
        await AddLearnerAsync(cluster, added);
        await PromoteAsync(cluster, added);
        await cluster.AssertEqualHashesAsync();
        Assert.Contains("sent database snapshot", cluster.Members[0].Program!.Output, StringComparison.Ordinal);
    }

    private static async Task AddLearnerAsync(TestCluster cluster, ClusterMember added)
    {
        cluster.Members.Add(added);
        await Ctl.To(cluster.Members[0]).RunAsync("member", "add", added.Name, "--learner", $"--peer-urls={added.Host.PeerUrl}");
        added.Start(cluster.InitialCluster, "existing");
    }

    private static async Task PromoteAsync(TestCluster cluster, ClusterMember added)
    {
        var ctl = Ctl.To(cluster.Members[0]);
        await ctl.UntilAsync(list => !list.Contains("unstarted", StringComparison.Ordinal), "member", "list");
        await ctl.UntilAsync(_ => true, "member", "promote", await MixedClusters.IdAsync(ctl, added));
    }

    private static Task<string> InodeAsync(string path) => Command.OutputAsync("stat", ["--format=%i", path]);
}
