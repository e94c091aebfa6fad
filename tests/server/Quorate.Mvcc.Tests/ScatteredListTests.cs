using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

public sealed class ScatteredListTests
{
    /// <summary>The sizes make trees of one, two and three levels.</summary>
    [Theory]
    [InlineData(3, 0)]
    [InlineData(100, 300)]
    [InlineData(2500, 300)]
    public void A_list_of_keys_that_were_overwritten_at_random_has_their_latest_values(int keys, int valueSize)
    {
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        var random = new Random(keys);
        var latest = new SortedDictionary<string, string>(StringComparer.Ordinal);
        for (int round = 0; round < 4; round++)
        {
            for (int count = 0; count < keys; count++)
            {
                string key = $"k{random.Next(keys)}";
                store.Put(key, latest[key] = $"{round}/{count}".PadRight(random.Next(valueSize)));
            }

            // First some of the rows are in the batch, then all are in the file.
            AssertLatest();
            store.Backend.Commit();
            AssertLatest();
        }

        store.Compact(store.Keyspace.Revision);
        store.Backend.Commit();
        AssertLatest();

        void AssertLatest() => Assert.Equal(latest.Select(pair => (pair.Key, pair.Value)),
            store.Read("k", "l").Kvs.Select(pair => (pair.Key.ToStringUtf8(), pair.Value.ToStringUtf8())));
    }
}
