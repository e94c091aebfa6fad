namespace Quorate.Raft.Tests.Properties;

/// <summary>Runs clusters of Raft nodes under random schedules of faults.</summary>
public sealed class RandomScheduleTests
{
    /// <summary>Also checks that the nodes of most clusters agree on the Raft log again after the faults end.</summary>
    [Fact]
    public void Raft_invariants_hold_under_random_faults()
    {
        int first = int.TryParse(Environment.GetEnvironmentVariable("QUORATE_FIRST_SEED"), out int seed) ? seed : 1;
        int count = int.TryParse(Environment.GetEnvironmentVariable("QUORATE_SEEDS"), out int seeds) ? seeds : 60;
        ulong committed = 0;
        int reads = 0, stalls = 0;
        for (int i = 0; i < count; i++)
        {
            var cluster = new RandomCluster(first + i);
            try
            {
                cluster.Run(4_000);
                stalls += cluster.Heal() ? 0 : 1;
            }
            catch (Exception failure)
            {
                throw new InvalidOperationException($"seed {first + i}: {failure.Message}", failure);
            }

            committed += cluster.Committed;
            reads += cluster.Reads;
        }

        // Make sure that the clusters made progress, because otherwise the invariants would hold trivially.
        Assert.True(committed > 100 * (ulong)count, $"only {committed} entries were committed");
        Assert.True(stalls <= 1 + (count / 10), $"{stalls} clusters came to a standstill");
        Assert.True(reads > 5 * count, $"only {reads} reads were answered");
    }
}
