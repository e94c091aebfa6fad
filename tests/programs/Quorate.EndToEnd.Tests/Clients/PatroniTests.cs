using System.Net;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// Runs Debian's Patroni, which manages PostgreSQL with leases, transactions and watches over the JSON gateway.
/// </summary>
[Interop]
public sealed class PatroniTests
{
    [Fact]
    public async Task Patroni_acquires_the_leader_key_takes_writes_after_a_restore_of_etcd_and_releases_the_key_on_shutdown()
    {
        await using TestCluster cluster =
            await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd], ManualShell.TokenFlag);
        string address = cluster.Members[0].Host.Address;
        string directory = Directory.CreateTempSubdirectory("quorate-patroni-").FullName;
        string[] command = await Patroni.ConfigureAsync(directory, address, $"host: '{address}:2379'");
        await using (RunningProgram patroni = RunningProgram.Start(command[0], command[1..]))
        {
            using var http = new HttpClient { BaseAddress = new Uri($"http://{address}:8008") };
            await Eventually.HoldsAsync(async () => await StatusAsync(http, "/primary") == HttpStatusCode.OK,
                () => $"no primary: {patroni.Output}", seconds: 120);
            using var connection = new Connection(cluster.Members[0]);
            RangeResponse leader = await connection.Kv.RangeAsync(
                new RangeRequest { Key = ByteString.CopyFromUtf8(Patroni.LeaderKey) });
            Assert.Equal("one", Assert.Single(leader.Kvs).Value.ToStringUtf8());
            Assert.NotEqual(0, leader.Kvs[0].Lease);

            await RestoreAsync(cluster, new ManualShell(cluster, directory));

            // Patroni reads its configuration from etcd, so this shows that it follows the restored cluster.
            await Ctl.To(cluster.Members[0]).RunAsync("put", "/service/demo/config",
                """{"ttl":45,"loop_wait":2,"retry_timeout":20,"postgresql":{"parameters":{"work_mem":"5MB"}}}""");
            await Eventually.HoldsAsync(async () => await Command.RunAsync("psql", ["-h", address, "-U", "postgres", "-qtAc",
                "create table if not exists t (n int); insert into t values (1) returning current_setting('work_mem')"])
                is { Output: "5MB\n" }, () => patroni.Output, seconds: 120);

            await patroni.StopAsync();
            using var restored = new Connection(cluster.Members[0]);
            RangeResponse after =
                await restored.Kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8(Patroni.LeaderKey) });
            Assert.Empty(after.Kvs);

            // From 4.0.6 on, Patroni rejects a lower term under the same cluster ID. Debian's version may be older.
            Assert.Equal(leader.Header.ClusterId, after.Header.ClusterId);
            Assert.InRange(after.Header.RaftTerm, leader.Header.RaftTerm + 1000, ulong.MaxValue);
        }

        Directory.Delete(directory, recursive: true);
    }

    private static async Task RestoreAsync(TestCluster cluster, ManualShell shell)
    {
        await shell.RunAsync(ManualShell.Block("backups.md", "Take a snapshot"));
        string bump = (await shell.RunAsync("etcdutl snapshot bump backup.db")).Trim();
        string restore = ManualShell.Block("restore.md", "From a snapshot", "package")
            + $" --bump-revision {bump} --mark-compacted";
        await Task.WhenAll(cluster.Members.Select(member => member.KillAsync()));
        foreach (ClusterMember member in cluster.Members)
        {
            await shell.RunAsync($"{restore} {ManualShell.RestoreFlags(member)}");
            shell.PutInPlace("restored", member);
        }

        cluster.Members.ForEach(member => member.Restart());
        await cluster.HealthyAsync();
    }

    private static async Task<HttpStatusCode> StatusAsync(HttpClient http, string path)
    {
        try
        {
            using HttpResponseMessage response = await http.GetAsync(path);
            return response.StatusCode;
        }
        catch (HttpRequestException)
        {
            return HttpStatusCode.ServiceUnavailable;
        }
    }
}
