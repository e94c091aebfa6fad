using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>Leadership moves between Quorate and Go etcd through transfers, crashes and partitions while clients write.</summary>
[Interop]
public sealed class MixedLeadershipTests
{
    [Theory]
    [GoReleases]
    public async Task A_mixed_cluster_stays_linearizable_through_leadership_transfers_and_leader_crashes(string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster =
            await MixedClusters.StartAsync(go.Minor, Host.Loopbacks(3), [go.Etcd, Programs.Etcd, go.Etcd]);
        await SameState.MakeAsync(cluster.Members[1]);
        await using var clients = new RecordedClients(() => cluster.Members);
        for (int round = 0; round < TestSize.Of(usual: 4, full: 10); round++)
        {
            await MixedClusters.MoveLeaderAsync(cluster, cluster.Members[1]);
            await clients.MoreAsync(20);
            await MixedClusters.MoveLeaderAsync(cluster, cluster.Members[round % 2 == 0 ? 0 : 2]);
            await clients.MoreAsync(20);
        }

        foreach (ClusterMember victim in (ClusterMember[])[cluster.Members[0], cluster.Members[1]])
        {
            await MixedClusters.MoveLeaderAsync(cluster, victim);
            await clients.MoreAsync(50);
            await victim.KillAsync();
            await clients.MoreAsync(100);
            victim.Restart();
            await cluster.HealthyAsync();
        }

        await clients.AssertLinearizableAsync(cluster.Members[1]);
        await SameState.AssertAsync(cluster);
    }

    [Theory]
    [GoReleases]
    public async Task A_mixed_cluster_stays_linearizable_when_a_leader_or_follower_is_partitioned(string release)
    {
        var go = GoEtcd.Of(release);
        Needs.Require(NamespaceNetwork.IsPossible, "network namespaces need root and iproute2");
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync();
        var hosts = new List<Host>();
        foreach (string address in (string[])["192.168.10.11", "192.168.10.12", "192.168.10.13"])
        {
            hosts.Add(await network.AddHostAsync(address));
        }

        await using TestCluster cluster =
            await MixedClusters.StartAsync(go.Minor, hosts, [go.Etcd, Programs.Etcd, Programs.Etcd]);
        await SameState.MakeAsync(cluster.Members[0]);

        // Each client connects from the host of the member that it calls, so the partitioned member still gets requests.
        await using var clients = new RecordedClients(() => cluster.Members);
        foreach ((int leader, int cut) in ((int, int)[])[(0, 0), (1, 1), (0, 1), (1, 0)])
        {
            await MixedClusters.MoveLeaderAsync(cluster, cluster.Members[leader]);
            await clients.MoreAsync(50);
            await network.SetLinkAsync(cluster.Members[cut].Host, up: false);
            await clients.MoreAsync(100);
            await network.SetLinkAsync(cluster.Members[cut].Host, up: true);
            await cluster.HealthyAsync();
        }

        await clients.AssertLinearizableAsync(cluster.Members[0]);
        await SameState.AssertAsync(cluster);
    }
}
