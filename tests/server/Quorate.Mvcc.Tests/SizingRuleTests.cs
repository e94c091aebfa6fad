using Microsoft.Extensions.Time.Testing;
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
    [InlineData(10, 359_000, false)]
    [InlineData(40, 1, true)]
    public void Data_that_fits_by_the_rule_stays_below_the_limit(int length, int revisions, bool hasLeases)
    {
        var heap = new HeapPlan { QuorumLimit = TestSize.Of(12, 64) << 20 };
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db", heap: heap);
        heap.Register(HeapConsumer.Leases, () => store.Leases.Bytes);
        long keys = heap.QuorumLimit / (length + 60 + (35 * (revisions - 1)) + (hasLeases ? 250 + length + 90 : 0));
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

        Assert.InRange(highest, 0.5, 1);
    }

    [Fact]
    public void An_index_is_packed_without_writes_when_its_limit_falls()
    {
        long bytes = 1 << 30;
        var heap = new HeapPlan(() => bytes);
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db", heap: heap);
        Enumerable.Range(0, 10_000).ToList().ForEach(number => store.Put($"{number % 5000}", ""));
        Assert.False(store.Keyspace.Packer.BeginFullPassIfDue());

        bytes = 12 << 20;
        Assert.True(heap.Fullness > 1 && store.Keyspace.Packer.BeginFullPassIfDue());
        while (store.Keyspace.Packer.IsPackingFully)
        {
            store.Keyspace.Packer.ContinueFullPass(store.Keyspace.Revision);
        }

        Assert.InRange(heap.Fullness, 0.1, 0.3);
        Assert.Equal((true, 5000), (store.Keyspace.Packer.IsPacked, store.Keyspace.KeyCount));
    }

    [Theory]
    [InlineData(1 << 30, 200)]
    [InlineData(12, 0)]
    public void A_compaction_yields_to_writes_only_while_memory_is_ample(long heap, int pause)
    {
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db", heap: new HeapPlan(() => heap));
        var time = new FakeTimeProvider();
        var pace = new BackgroundPace(store.Keyspace, time) { FreesMemory = true };
        store.Put("key", "");
        time.Advance(TimeSpan.FromMilliseconds(100));

        pace.End();

        Assert.Equal(pause, pace.DueIn.TotalMilliseconds);
    }
}
