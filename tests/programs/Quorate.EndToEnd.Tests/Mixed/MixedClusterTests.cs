using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>A Quorate member joins a Go etcd cluster, or the reverse, then becomes its leader and is removed.</summary>
[Interop]
public sealed class MixedClusterTests
{
    public static TheoryData<string, bool, bool, bool> Joins()
    {
        var data = new TheoryData<string, bool, bool, bool>();
        foreach (string version in (string[])["3.4", "3.5"])
        {
            data.Add(version, true, false, false);
            data.Add(version, true, true, true);
            data.Add(version, false, false, true);
            data.Add(version, false, true, false);
        }

        return data;
    }

    /// <summary>The new member also becomes the leader, and is removed at the end.</summary>
    /// <param name="oursJoins">True if Quorate joins a Go etcd cluster, false for the reverse.</param>
    /// <param name="learner">Whether the new member joins as a learner and is then promoted.</param>
    /// <param name="bySnapshot">Whether the new member catches up from a snapshot instead of the log.</param>
    [Theory]
    [MemberData(nameof(Joins))]
    public async Task A_mixed_cluster_of_Quorate_and_Go_etcd_stays_consistent_when_a_member_joins(
        string version, bool oursJoins, bool learner,
        bool bySnapshot)
    {
        string go = Programs.Go(version, "etcd"), kind = oursJoins ? go : Programs.Etcd;
        string[] flags = [$"--snapshot-count={(bySnapshot ? 100 : 10_000)}", "--strict-reconfig-check=false"];
        await using TestCluster cluster = await MixedClusters.StartAsync(version, Host.Loopbacks(3), [kind, kind, kind], flags);
        await SameState.MakeAsync(cluster.Members[0]);
        var ctl = new Ctl(Programs.Go(version, "etcdctl"), Ctl.EndpointsOf(cluster.Members));
        ClusterMember[] serving = [.. cluster.Members];
        await using var clients = new RecordedClients(() => serving);
        await clients.MoreAsync(200);
        if (bySnapshot)
        {
            await FillLogAsync(cluster.Members[1]);
        }

        var newcomer = new ClusterMember("newcomer", Host.Loopback(), oursJoins ? Programs.Etcd : go);
        newcomer.ExtraArguments.AddRange(MixedClusters.FlagsFor(version, newcomer.Executable, flags));
        string id = await MixedClusters.AddAsync(cluster, ctl, newcomer, learner);
        if (learner)
        {
            await ctl.UntilAsync(_ => true, "member", "promote", id);
        }

        await cluster.HealthyAsync();
        Assert.Equal(bySnapshot, newcomer.Program!.Output.Contains("restored snapshot", StringComparison.Ordinal));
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
