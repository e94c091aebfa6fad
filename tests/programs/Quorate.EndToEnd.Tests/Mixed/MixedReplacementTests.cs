using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>
/// A cluster under load migrates from Go etcd to Quorate and back, one member at a time. The members use the default timeouts,
/// and --strict-reconfig-check stays enabled.
/// </summary>
[Interop]
public sealed class MixedReplacementTests
{
    private const int Writers = 8;
    private const int Watchers = 4;
    private const int Leases = 100;

    [Theory]
    [GoReleases(FullSizeOnly = "3.5")]
    public async Task A_migration_from_Go_etcd_to_Quorate_and_back_loses_no_writes_events_or_leases(string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster = await TestCluster.StartAsync([go.Etcd, go.Etcd, go.Etcd]);
        ClusterMember[] serving = [.. cluster.Members];
        long first = await RevisionAsync(cluster.Members[0]) + 1;
        await using var load = new WriteLoad(serving, Writers);
        RecordedWatch[] watches =
            [.. Enumerable.Range(0, Watchers).Select(number => new RecordedWatch(() => serving, first, number))];
        await using LiveLeases leases = await LiveLeases.GrantAsync(() => serving, Leases);
        await load.MoreAsync(100);
        load.StartMeasuringPauses();
        int count = 0;
        foreach (string program in (string[])[Programs.Etcd, Programs.Etcd, Programs.Etcd, go.Etcd, go.Etcd, go.Etcd])
        {
            var ctl = new Ctl(go.Etcdctl, Ctl.EndpointsOf(cluster.Members));
            var newcomer = new ClusterMember($"n{++count}", Host.Loopback(), program);
            newcomer.ExtraArguments.AddRange(MixedClusters.FlagsFor(go.Minor, program));
            await MixedClusters.AddAsync(cluster, ctl, newcomer);
            await cluster.HealthyAsync();

            // Switch the clients to the new endpoints, move leadership to the new member, and then remove the oldest
            // member.
            ClusterMember oldest = cluster.Members[0];
            load.Members = serving = [.. cluster.Members.Skip(1)];
            await MixedClusters.MoveLeaderAsync(cluster, newcomer);
            string id = await MixedClusters.IdAsync(ctl, oldest);
            await (ctl with { Endpoints = Ctl.EndpointsOf(serving) }).UntilAsync(_ => true, "member", "remove", id);
            await oldest.Program!.ExitAsync();
            cluster.Members.RemoveAt(0);
            await oldest.DisposeAsync();
            await load.MoreAsync(50);
        }

        await load.StopAsync();
        foreach (ClusterMember member in cluster.Members)
        {
            await load.AssertAllThereAsync(member);
        }

        await leases.AssertNoneLostAsync();
        await AssertAllSeenAsync(watches, load, serving[0]);
        await cluster.AssertEqualHashesAsync();
        TestContext.Current.TestOutputHelper?.WriteLine(
            $"{load.Acknowledged.Count} writes by {Writers} writers; the longest that one had to wait: {load.LongestPause} ms");
    }

    /// <summary>Asserts that all watches received the same events, each exactly once and in revision order.</summary>
    private static async Task AssertAllSeenAsync(RecordedWatch[] watches, WriteLoad load, ClusterMember member)
    {
        long last = await RevisionAsync(member);
        IReadOnlyList<(long Revision, string Key)>[] seen = await Task.WhenAll(watches.Select(watch => watch.UntilAsync(last)));
        Assert.Equal(seen[0].OrderBy(change => change.Revision).DistinctBy(change => change.Revision), seen[0]);
        Assert.Subset(seen[0].Select(change => change.Key).ToHashSet(), load.Acknowledged.Keys.ToHashSet());
        Assert.All(seen, each => Assert.Equal(seen[0], each));
    }

    private static async Task<long> RevisionAsync(ClusterMember member)
    {
        using var connection = new Connection(member);
        RangeResponse response =
            await connection.Kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("none") },
                deadline: Connection.Within(30));
        return response.Header.Revision;
    }
}
