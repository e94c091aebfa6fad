using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Simulation.Disks;
using static Quorate.Mvcc.Tests.TestStore;

namespace Quorate.Mvcc.Tests;

/// <summary>Checks the rule of docs/operations/sizing.md with random keys, which share no prefixes.</summary>
public sealed class SizingRuleTests
{
    [Theory]
    [InlineData(128)]
    [InlineData(1024)]
    [InlineData(65_536)]
    public void The_data_may_take_45_percent_of_a_container(long mebibytes) =>
        Assert.InRange(new HeapPlan(() => mebibytes * 3 << 18).DataLimit >> 20, mebibytes * 45 / 100, mebibytes * 61 / 100);

    [Theory]
    [InlineData(100, 1, false)]
    [InlineData(100, 3, false)]
    [InlineData(100, 35, false)]
    [InlineData(40, 1, true)]
    public void Data_that_fits_by_the_rule_stays_below_the_limit(int length, int revisions, bool hasLeases)
    {
        var heap = new HeapPlan { PeerLimit = TestSize.Of(12, 64) << 20 };
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db", heap: heap);
        heap.Register(HeapConsumer.Leases, () => store.Leases.Bytes);
        long keys = heap.PeerLimit / (length + 60 + (35 * (revisions - 1)) + (hasLeases ? 250 + length + 90 : 0));
        double highest = 0;

        for (int round = 0; round < revisions; round++)
        {
            var random = new Random(1);
            for (long key = 1; key <= keys; key++)
            {
                _ = hasLeases ? store.Leases.Grant(key, 60) : 0;
                store.Keyspace.Put(new PutRequest { Key = Bytes(random.GetHexString(length)), Lease = hasLeases ? key : 0 });
                highest = Math.Max(highest, heap.Fullness);
            }
        }

        Assert.InRange(highest, 0.6, 1);
    }
}
