using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>What operators do to a cluster in production, while applications write, watch and hold locks.</summary>
[Interop]
[Collection(typeof(RunsAlone))]
public sealed class ProductionTests
{
    [Fact]
    public Task Each_etcdctl_adds_and_removes_a_fourth_member_without_harm_to_clients() =>
        Comparison.AssertNoWorseAsync(async (bed, etcd) =>
        {
            BedCluster cluster = await BedCluster.StartAsync(bed, etcd);
            Workload workload = await Workload.StartAsync(bed, cluster);
            BedHost fourth = await bed.AddHostAsync("etcd04", 117, isServer: true);
            foreach (string program in (string[])[Comparison.GoEtcdctl, Programs.Etcdctl])
            {
                string[] member = [.. cluster.Etcdctl(program), "member"];
                await ListAsync(cluster, member);

                await cluster.Admin.RetryAsync([.. member, "add", fourth.Name, $"--peer-urls={BedCluster.PeerUrl(fourth)}"],
                    doneError: "Peer URLs already exists");

                // The new member compares its flags with the list of any member, so all must have applied the change.
                await Task.WhenAll(cluster.Members.Keys.Select(host => cluster.AskAsync(host, "get", "health")));
                await cluster.StartMemberAsync(fourth, BedCluster.InitialCluster([.. cluster.Members.Keys, fourth]), "existing");
                Dictionary<string, string> ids = await ListAsync(cluster, member);
                await workload.RecoveredAsync();

                await cluster.Admin.RetryAsync([.. member, "remove", ids[fourth.Name]], doneError: "member not found");
                await cluster.Members[fourth].ExitAsync();
                cluster.Members.Remove(fourth);
                Directory.Delete($"{fourth.Folder}/data", recursive: true);
                await ListAsync(cluster, member);
                await workload.RecoveredAsync();
            }

            return await workload.JudgeAsync();
        });

    [Fact]
    public Task A_rolling_restart_with_new_addresses_does_no_harm_to_clients() =>
        Comparison.AssertNoWorseAsync(async (bed, etcd) =>
        {
            // JWTs survive a restart. If a simple token is refused for a lease renewal, Debian's Patroni demotes its primary
            // instead of logging in again, also on Go etcd. Whether that call is the first to be refused is a matter of chance.
            string key = $"{bed.Folder}/jwt.key";
            await File.WriteAllTextAsync(key, new string('k', 32));
            BedCluster cluster = await BedCluster.StartAsync(
                bed, etcd, $"--auth-token=jwt,sign-method=HS256,priv-key={key},ttl=1h");
            Workload workload = await Workload.StartAsync(bed, cluster);
            BedHost[] hosts = [.. cluster.Members.Keys];
            foreach (BedHost host in hosts)
            {
                await cluster.Members[host].StopAsync();
                await bed.MoveAsync(host, host.Number + 100);
                await cluster.StartMemberAsync(host, BedCluster.InitialCluster(hosts), "new");
                await workload.RecoveredAsync();
            }

            return await workload.JudgeAsync();
        });

    /// <summary>Asserts that "member list" shows exactly the running members, and returns their IDs by name.</summary>
    private static async Task<Dictionary<string, string>> ListAsync(BedCluster cluster, string[] member)
    {
        string list = await cluster.Admin.RetryAsync([.. member, "list"]);
        string[][] rows = [.. list.TrimEnd().Split('\n').Select(line => line.Split(", "))];
        Assert.Equal(
            cluster.Members.Keys.Select(host => $"started {host.Name} {BedCluster.PeerUrl(host)} {BedCluster.ClientUrl(host)}"),
            rows.Select(row => string.Join(' ', row[1..5])).Order());
        return rows.ToDictionary(row => row[2], row => row[0]);
    }
}
