using Quorate.Simulation.Disks;

namespace Quorate.Replication.Tests.Members;

/// <summary>The size of the WAL is limited in bytes, not only by the number of entries.</summary>
public sealed class LogFilesTests
{
    [Fact]
    public void Large_Raft_entries_trigger_a_snapshot_before_their_number_reaches_the_snapshot_count_flag()
    {
        var cluster = new VirtualCluster("a");
        VirtualMember machine = cluster[0];
        machine.Adjust = options => options with { SnapshotBytes = 1_000_000 };
        machine.Start();
        cluster.Until(() => machine.Running.IsReady);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        machine.Lines.Clear();
        for (int count = 0; count < 35; count++)
        {
            cluster.Put(machine, "key", $"{count}".PadRight(100_000));
        }

        cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal(3, machine.Lines.Count(line => line.StartsWith("info saved snapshot to disk", StringComparison.Ordinal)));
        machine.Crash(CrashLoss.All);
        machine.Start();
        cluster.Until(() => machine.Running.IsReady);
        Assert.Equal("34", cluster.Get(machine, "key")?.TrimEnd());
    }
}
