using System.Text.Json.Nodes;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>What "snapshot restore" does to the revision.</summary>
public sealed class RestoreDefaultTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;

    private string Snapshot => $"{_folder}/s.db";

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task A_restore_of_one_member_raises_the_revision_and_the_term_unless_a_flag_keeps_them()
    {
        await using TestCluster cluster = await SaveSnapshotAsync();
        ClusterMember member = cluster.Members[0];
        var ctl = Ctl.To(member);

        Assert.Contains("restore with --keep-revision", await RestoreAsync(Programs.Etcdutl));
        (long revision, long term) = await ReadHeaderAsync();
        Assert.InRange(revision, 2_000_000_000, term);
        Assert.Contains("required revision has been compacted", (await ctl.TryAsync("watch", "key", "--rev=4")).Error);

        await RestoreAsync(Programs.Etcdctl);
        (long secondRevision, long secondTerm) = await ReadHeaderAsync();
        Assert.True(secondRevision > revision && secondTerm > term);

        foreach (string flag in (string[])["--keep-revision", "--bump-revision=0"])
        {
            Assert.DoesNotContain("was raised", await RestoreAsync(Programs.Etcdctl, flag));
            Assert.Equal(3, (await ReadHeaderAsync()).Revision);
            Assert.Equal("key\nfirst\n", await ctl.RunAsync("get", "key", "--rev=2"));
        }

        async Task<string> RestoreAsync(string program, params string[] flags)
        {
            await member.KillAsync();
            member.Wipe();
            Command restored =
                await Command.RunAsync(program, ["snapshot", "restore", Snapshot, "--data-dir", member.DataDirectory, .. flags]);
            Assert.True(restored.ExitCode == 0, restored.Error);
            member.Restart();
            return restored.Error;
        }

        async Task<(long Revision, long Term)> ReadHeaderAsync()
        {
            JsonNode header = JsonNode.Parse(await ctl.UntilAsync(_ => true, "get", "key", "--write-out=json"))!["header"]!;
            return (header["revision"]!.GetValue<long>(), header["raft_term"]!.GetValue<long>());
        }
    }

    [Fact]
    public async Task A_restore_of_several_members_keeps_the_revision_and_prints_the_command_that_raises_it()
    {
        await (await SaveSnapshotAsync()).DisposeAsync();
        string data = $"{_folder}/m1's data";
        Command restored = await Command.RunAsync(Programs.Etcdutl, ["snapshot", "restore", Snapshot, "--data-dir", data,
            "--name=m1", "--initial-cluster=m1=http://localhost:2380,m2=http://localhost:2381"]);
        Assert.Contains("miss later writes", restored.Error);
        Assert.Equal((0, 3), (restored.ExitCode, await RevisionAsync()));

        Directory.Delete(data, recursive: true);
        await using var printed = new PrintedCommands(_folder);
        await printed.RunAsync(restored.Error);
        Assert.InRange(await RevisionAsync(), 2_000_000_000, long.MaxValue);

        async Task<long> RevisionAsync() => JsonNode.Parse(await Command.OutputAsync(Programs.Etcdutl,
            ["snapshot", "status", $"{data}/member/snap/db", "--write-out=json"]))!["revision"]!.GetValue<long>();
    }

    [Fact]
    public async Task A_bump_far_below_the_clock_stays_exact_but_prints_the_command_that_reaches_the_clock()
    {
        await (await SaveSnapshotAsync()).DisposeAsync();
        string data = $"{_folder}/data";
        Command restored = await Command.RunAsync(Programs.Etcdutl,
            ["snapshot", "restore", Snapshot, "--data-dir", data, "--bump-revision=1000000000", "--mark-compacted"]);
        Assert.Equal(0, restored.ExitCode);
        Assert.Contains("Warning: the bump ends at revision 1000000003, far below", restored.Error);

        Directory.Delete(data, recursive: true);
        string[] advised = restored.Error.TrimEnd().Split('\n')[^1].Split(' ', StringSplitOptions.RemoveEmptyEntries);
        Command again = await Command.RunAsync(Programs.Etcdutl, advised[1..]);
        Assert.Equal(0, again.ExitCode);
        Assert.DoesNotContain("Warning", again.Error);
    }

    private async Task<TestCluster> SaveSnapshotAsync()
    {
        TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        var ctl = Ctl.To(cluster.Members[0]);
        await ctl.RunAsync("put", "key", "first");
        await ctl.RunAsync("put", "key", "second");
        await ctl.RunAsync("snapshot", "save", Snapshot);
        return cluster;
    }
}
