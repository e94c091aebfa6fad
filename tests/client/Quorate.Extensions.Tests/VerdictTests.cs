namespace Quorate.Extensions.Tests;

/// <summary>
/// Tests how a real cluster reports the health of its members: to the client library and in metrics.
/// </summary>
public sealed class VerdictTests
{
    [Fact]
    public async Task GetVerdictAsync_reports_a_stopped_member()
    {
        await using EtcdTestCluster cluster = await EtcdTestCluster.StartAsync(members: 3);
        using var http = new HttpClient { BaseAddress = new Uri(cluster.Endpoints[0]) };
        Task ShowsAsync(string path, string text) =>
            Eventually.HoldsAsync(async () => (await http.GetStringAsync(path)).Contains(text, StringComparison.Ordinal));

        await Eventually.HoldsAsync(async () => await cluster.Client.GetVerdictAsync() is { FailureTolerance: 1, Concerns: [] });
        await ShowsAsync("/metrics", "\nquorate_cluster_failure_tolerance 1\n");

        await cluster.StopAsync(2);
        ClusterVerdict after = null!;
        await Eventually.HoldsAsync(async () => (after = await cluster.Client.GetVerdictAsync()).HasLeader
            && after.Members.Any(member => member.Condition == MemberCondition.Down));

        MemberObservation stopped = after.Members.Single(member => member.Condition == MemberCondition.Down);
        Assert.Equal(("member2", 0), (stopped.Name, after.FailureTolerance));
        Assert.NotNull(stopped.LastContact);
        await ShowsAsync("/metrics", "\nquorate_cluster_failure_tolerance 0\n");
        await ShowsAsync("/metrics", "\nquorate_cluster_concerns{kind=\"member_down\"} 1\n");
        Assert.Contains(after.Concerns, concern => concern.Command == "etcdctl member replace member2");
    }
}
