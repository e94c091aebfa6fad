using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

public sealed class KeyBoundsTests
{
    [Fact]
    public void One_key_stands_for_a_lease_exactly_if_all_its_keys_are_allowed()
    {
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        store.Leases.Grant(1, 60);
        var random = new Random(1);
        var attached = new SortedSet<byte>();
        for (int step = 0; step < 5000; step++)
        {
            // The lease grows and shrinks in turn.
            (byte key, bool attaches) = ((byte)random.Next(1, 60), random.Next(10) < (step / 250 % 2 == 0 ? 7 : 1));
            store.Leases.Attach([key], attaches ? 1 : 0);
            _ = attaches ? attached.Add(key) : attached.Remove(key);
            (int lowest, int highest) = (random.Next(5), random.Next(56, 61));

            byte[][] keys = store.Leases.KeysUnlessWithin(1, range => range.Start[0] >= lowest && range.End[0] <= highest);

            Assert.Equal(attached.Count > 0 && attached.Min >= lowest && attached.Max <= highest ? 1 : attached.Count,
                keys.Length);
            Assert.True(store.Leases.IsConsistent());
        }
    }
}
