using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>What operators do to a cluster in production, while applications write, watch and hold locks.</summary>
[Interop]
[Collection(typeof(RunsAlone))]
public sealed class ProductionTests
{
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
}
