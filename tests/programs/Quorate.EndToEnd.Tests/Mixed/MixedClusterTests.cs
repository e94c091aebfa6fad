using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>A Quorate member joins a Go etcd cluster, or the reverse, then becomes its leader and is removed.</summary>
[Interop]
public sealed class MixedClusterTests
{
    /// <summary>The new member also becomes the leader, and is removed at the end.</summary>
    /// <param name="oursJoins">True if Quorate joins a Go etcd cluster, false for the reverse.</param>
    /// <param name="learner">Whether the new member joins as a learner and is then promoted.</param>
    /// <param name="bySnapshot">Whether the new member catches up from a snapshot instead of the log.</param>
    [Theory]
    [GoReleases(true, false, false)]
    [GoReleases(true, true, true)]
    [GoReleases(false, false, true)]
    [GoReleases(false, true, false)]
    public async Task A_mixed_cluster_of_Quorate_and_Go_etcd_stays_consistent_when_a_member_joins(
        string release, bool oursJoins, bool learner,
        bool bySnapshot)
    {
        var go = GoEtcd.Of(release);
        string kind = oursJoins ? go.Etcd : Programs.Etcd;
        string[] flags = [$"--snapshot-count={(bySnapshot ? 100 : 10_000)}", "--strict-reconfig-check=false"];
        await using TestCluster cluster = await MixedClusters.StartAsync(go.Minor, Host.Loopbacks(3), [kind, kind, kind], flags);
        await SameState.MakeAsync(cluster.Members[0]);
        var ctl = new Ctl(go.Etcdctl, Ctl.EndpointsOf(cluster.Members));
        ClusterMember[] serving = [.. cluster.Members];
        await using var clients = new RecordedClients(() => serving);
        await clients.MoreAsync(200);
        if (bySnapshot)
        {
            await FillLogAsync(cluster.Members[1]);
        }

        var newcomer = new ClusterMember("newcomer", Host.Loopback(), oursJoins ? Programs.Etcd : go.Etcd);
        newcomer.ExtraArguments.AddRange(MixedClusters.FlagsFor(go.Minor, newcomer.Executable, flags));
        string id = await MixedClusters.AddAsync(cluster, ctl, newcomer, learner);
        if (learner)
        {
            await ctl.UntilAsync(_ => true, "member", "promote", id);
        }

        await cluster.HealthyAsync();
        if (bySnapshot || !(oursJoins && go.SnapshotsInMemory))
        {
            Assert.Equal(bySnapshot, newcomer.Program!.Output.Contains("restored snapshot", StringComparison.Ordinal));
        }

        serving = [.. cluster.Members];
        await MixedClusters.MoveLeaderAsync(cluster, newcomer);
        await clients.MoreAsync(100);
        await clients.AssertLinearizableAsync(newcomer);
        await SameState.AssertAsync(cluster);

        await ctl.RunAsync("member", "remove", id);
        Assert.Equal(0, await newcomer.Program!.ExitAsync());
    }

    /// <summary>
    /// Writes enough entries to make the members compact their Raft logs. That takes more than 5,000 entries, because Go etcd
    /// keeps the last 5,000 regardless of --snapshot-count.
    /// </summary>
    private static async Task FillLogAsync(ClusterMember member)
    {
        using var connection = new Connection(member);
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("filling") };
        await Parallel.ForEachAsync(Enumerable.Range(0, 5500), new ParallelOptions { MaxDegreeOfParallelism = 100 },
            async (_, cancellation) => await connection.Kv.PutAsync(put, deadline: Connection.Within(30),
                cancellationToken: cancellation));
    }
}
