namespace Quorate.Replication.Tests.Members;

public sealed class HeartbeatTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_read_that_arrives_during_the_ReadIndex_round_of_another_read_does_not_wait_for_the_next_heartbeat(
        bool isAtLeader)
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(TimeSpan.FromSeconds(1));
        VirtualMember[] followers = [.. cluster.Machines.Where(machine => machine != cluster.Leader)];
        VirtualMember reader = isAtLeader ? cluster.Leader : followers[0];
        followers[1].IsConnected = false;

        Task first = reader.Running.ReadBarrierAsync(CancellationToken.None).AsTask();
        reader.Running.Step(null);
        Task second = reader.Running.ReadBarrierAsync(CancellationToken.None).AsTask();
        cluster.Settle();

        Assert.Equal((true, true), (first.IsCompletedSuccessfully, second.IsCompletedSuccessfully));
    }

    [Fact]
    public void A_leader_reports_its_late_heartbeats_in_a_metric_and_in_a_logged_warning()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(TimeSpan.FromSeconds(1));
        VirtualMember leader = cluster.Leader;
        long before = leader.Running.Options.Metrics.HeartbeatFailures.Value;

        // The leader is paused for five heartbeat intervals, which is less than the election timeout.
        cluster.Time.Advance(TimeSpan.FromMilliseconds(500));
        cluster.Settle();
        Assert.Equal(before + 2, leader.Running.Options.Metrics.HeartbeatFailures.Value);
        Assert.Contains(leader.Lines, line =>
            line.StartsWith("warn leader failed to send out heartbeat on time", StringComparison.Ordinal)
            && line.Contains("expected-duration=200ms exceeded-duration=", StringComparison.Ordinal));
    }
}
