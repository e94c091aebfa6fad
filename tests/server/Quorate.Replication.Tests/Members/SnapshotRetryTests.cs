namespace Quorate.Replication.Tests.Members;

/// <summary>How soon a leader sends a snapshot again after transfers have failed.</summary>
public sealed class SnapshotRetryTests
{
    [Theory]
    [InlineData(false, 16)]
    [InlineData(true, 1)]
    public void The_leader_backs_off_only_while_it_has_a_quorum_without_the_receiver(bool isNeeded, int seconds)
    {
        var cluster = new VirtualCluster("a", "b", "c");
        cluster.Machines.ForEach(machine => machine.Adjust = options =>
            options with { SnapshotCount = 5, SnapshotCatchUpEntries = 2 });
        cluster.Machines.ForEach(machine => machine.Start());
        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        VirtualMember leader = cluster.Leader;
        VirtualMember[] followers = [.. cluster.Machines.Except([leader])];
        followers[0].Stop();
        for (int number = 0; number < 300; number++)
        {
            cluster.Put(leader, $"key{number}", "value");
        }

        List<DateTimeOffset> attempts = [];
        cluster.LosesSnapshot = message =>
        {
            attempts.Add(cluster.Time.GetUtcNow());
            leader.Running.ReportSnapshot(message.To, failed: true);
            return true;
        };
        cluster.RunFor(TimeSpan.FromSeconds(1));
        followers[0].Start();
        cluster.Until(() => attempts.Count == 6);

        followers[1].IsConnected = !isNeeded;
        cluster.Until(() => attempts.Count == 7);

        Assert.Equal(seconds, (int)(attempts[6] - attempts[5]).TotalSeconds);
    }
}
