using Quorate.EndToEnd.Tests.Mixed;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.EndToEnd.Tests.Stress.Routes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>
/// Runs the <see cref="LockLoad"/> at two followers and a proxy while Go etcd leads, and restarts or kills one follower after the
/// other. QUORATE_STRESS_FAULTS sets how often, and QUORATE_FIRST_SEED is the seed of the clients.
/// </summary>
public sealed class MixedClusterStressTests
{
    [Theory]
    [GoReleases]
    public async Task Locks_elections_and_leases_keep_their_promises_under_a_Go_leader(string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster =
            await MixedClusters.StartAsync(go.Minor, Host.Loopbacks(3), [go.Etcd, Programs.Etcd, Programs.Etcd]);
        List<ClusterMember> ours = cluster.Members[1..];
        var proxyHost = Host.Loopback();
        await using var proxy = RunningProgram.Start(Programs.Etcd,
            ["grpc-proxy", "start", $"--listen-addr={proxyHost.Address}:2379", $"--endpoints={Ctl.EndpointsOf(ours)}"]);
        await using var history = new RecordedWatch(() => cluster.Members[..1], first: 1, member: 0);
        await using var load = new LockLoad("locks/",
        [
            .. ours.Select(member => new GrpcRoute(member.Name, member.Host, member.Host.ClientUrl, password: null)),
            new JsonRoute(ours[0].Name, ours[0].Host, ours[0].Host.ClientUrl, password: null),
            new GrpcRoute("proxy", proxyHost, proxyHost.ClientUrl, password: null),
        ], ClusterStressTests.Setting("QUORATE_FIRST_SEED") ?? 1);

        for (int fault = 0; fault < (ClusterStressTests.Setting("QUORATE_STRESS_FAULTS") ?? 3); fault++)
        {
            await MixedClusters.MoveLeaderAsync(cluster, cluster.Members[0]);
            int grants = load.History.Grants.Count;
            await Eventually.HoldsAsync(() => load.History.Grants.Count >= grants + 5);
            (ClusterMember victim, ClusterMember bystander) = (ours[fault % 2], ours[1 - (fault % 2)]);
            await (fault % 3 == 2 ? victim.KillAsync() : StopUnderWaitersAsync(load, victim, bystander));
            victim.Restart();
            await cluster.HealthyAsync();
        }

        await load.FinishAsync();
        using var connection = new Connection(cluster.Members[0]);
        PutResponse last = await RetriedCall.AnswerAsync(deadline =>
            connection.Kv.PutAsync(new PutRequest { Key = Endpoint.Bytes("mark") }, deadline: deadline));
        await history.UntilAsync(last.Header.Revision);
        load.AssertExplainedBy(history.Changes, compacted: 0);
        await cluster.AssertEqualHashesAsync();
    }

    private static async Task StopUnderWaitersAsync(LockLoad load, ClusterMember victim, ClusterMember bystander)
    {
        QueuedCalls calls = await QueuedCalls.HoldAsync(load, load.RoutesTo(bystander.Name)[0]);
        await calls.QueueAsync(load.RoutesTo(victim.Name));
        await calls.AbandonAsync(victim.Program!.StopAsync);
    }
}
