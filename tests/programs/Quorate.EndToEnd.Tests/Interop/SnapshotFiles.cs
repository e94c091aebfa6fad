using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Interop;

/// <summary>Exchanges database and snapshot files between Quorate and Go etcd, in both directions (spec 05 §13, 07).</summary>
[Interop]
public sealed class SnapshotFiles
{
    [Theory]
    [GoReleases(From = "3.5")]
    public async Task The_Go_and_the_Quorate_etcdutl_both_read_the_databases_and_snapshots_of_Go_etcd_and_Quorate(string release)
    {
        var go = GoEtcd.Of(release);
        foreach (string server in (string[])[Programs.Etcd, go.Etcd])
        {
            // From 3.6 on, etcd refuses a database with a newer storage version (spec 05 §6).
            await using TestCluster cluster = await TestCluster.StartAsync([server], server == go.Etcd ? [] : [go.CompatFlag]);
            ClusterMember member = cluster.Members[0];
            var ctl = Ctl.To(member);
            for (int number = 0; number < 50; number++)
            {
                await ctl.RunAsync("put", $"key{number:D3}", new string('v', number * 40));
            }

            DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-e2e-");
            try
            {
                string ours = Path.Combine(folder.FullName, "ours.db"), gos = Path.Combine(folder.FullName, "gos.db");
                await ctl.RunAsync("snapshot", "save", ours);
                await (ctl with { Program = go.Etcdctl }).RunAsync("snapshot", "save", gos);
                await member.Program!.StopAsync();
                string database = Path.Combine(folder.FullName, "copy.db");
                File.Copy(Path.Combine(member.DataDirectory, "member", "snap", "db"), database);
                foreach (string file in (string[])[ours, gos, database])
                {
                    string status = await Command.OutputAsync(go.SnapshotTool, ["snapshot", "status", file]);
                    string hash = status.Split(',')[0], revision = status.Split(',')[1];
                    string[] own = (await Command.OutputAsync(Programs.Etcdutl, ["snapshot", "status", file])).Split(',');
                    Assert.Equal((hash, revision), (own[0], own[1]));
                }

                // Quorate must start on a data directory restored by Go's etcdutl, and Go etcd on one restored by Quorate's
                // etcdutl.
                await RestoreAsync(go.SnapshotTool, ours, Programs.Etcd);
                await RestoreAsync(Programs.Etcdutl, gos, go.Etcd);
            }
            finally
            {
                folder.Delete(recursive: true);
            }
        }
    }

    private static async Task RestoreAsync(string tool, string snapshot, string server)
    {
        await using var cluster = new TestCluster();
        var member = new ClusterMember("restored", Host.Loopback(), server);
        cluster.Members.Add(member);
        await Command.OutputAsync(tool,
        [
            "snapshot", "restore", snapshot, "--name", member.Name, "--data-dir", member.DataDirectory,
            "--initial-cluster", member.PeerEntry, "--initial-advertise-peer-urls", member.Host.PeerUrl,
            "--initial-cluster-token", "etcd-cluster-1",
        ]);
        member.Start(member.PeerEntry);
        await cluster.HealthyAsync();
        string values = await Ctl.To(member).RunAsync("get", "key", "--prefix", "--keys-only");
        Assert.Equal(50, values.Split('\n').Count(line => line.StartsWith("key", StringComparison.Ordinal)));
    }
}
