namespace Quorate.Replication.Tests.Members;

public sealed class HeartbeatTests
{
    [Fact]
    public void Late_heartbeats_are_counted_and_logged()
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
