using Quorate.Fairness;
using Quorate.Mvcc.Indexing;
using Quorate.Protocol;
using Quorate.Simulation.Disks;
using Quorate.Tests.Aging;
using static Quorate.Mvcc.Tests.TestStore;

namespace Quorate.Mvcc.Tests;

/// <summary>The size of a revision, and the distance between those of neighbouring keys, must cost nothing.</summary>
public sealed class AgedStoreTests
{
    private const int Keys = 12_000;

    [Theory]
    [InlineData((1L << 32) - 5000, 0)]
    [InlineData((1L << 36) - 5000, 0)]
    [InlineData(Past.RecoveredRevision, Past.RecoveredRevision + (1L << 34))]
    [InlineData(1L << 46, 1L << 47)]
    public void The_index_needs_as_little_memory_after_recoveries_as_in_a_young_store(long firstJump, long secondJump)
    {
        List<long> young = SizesThroughLife(0, 0), aged = SizesThroughLife(firstJump, secondJump);

        Assert.All(young.Zip(aged), sizes => Assert.InRange(sizes.Second, 0, sizes.First * 1.03));
    }

    [Fact]
    public void The_lengths_of_values_from_before_a_recovery_are_cached_like_later_ones()
    {
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        List<long> revisions = [];
        foreach (long jump in (long[])[10, (1L << 32) + 10, Past.RecoveredRevision])
        {
            store.JumpTo(jump);
            revisions.Add(store.Put($"{jump}", new string('v', revisions.Count + 1)).Header.Revision);
        }

        var cache = new ValueLengthCache(store.Keyspace, capacity: 100);
        while (cache.Fill(1))
        {
        }

        Assert.Equal([1, 2, 3, null], revisions.Append((2L << 32) + 11).Select(main => cache.Find(new Revision(main, 0, false))));
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 1)]
    [InlineData(4, 2)]
    [InlineData(5, 4)]
    [InlineData(256, 8)]
    [InlineData(257, 16)]
    public void An_array_of_revisions_takes_only_the_bits_that_tell_their_upper_halves_apart(int upperHalves, int bits)
    {
        var random = new Random(upperHalves);
        long[] revisions = [.. Enumerable.Range(0, 2048)
            .Select(index => ((long)(index % upperHalves * 100) << 32) + random.NextInt64(1L << 32))];

        var array = new MainRevisionArray(revisions);

        Assert.Equal(revisions, Enumerable.Range(0, array.Length).Select(index => array[index]));
        Assert.InRange(array.Bytes - (2048 * (32 + bits) / 8), 0, 4 * upperHalves);
    }

    /// <summary>
    /// Returns the memory of the index after keys were put, updated and deleted. Neighbours are from before and after each jump.
    /// </summary>
    private static List<long> SizesThroughLife(long firstJump, long secondJump)
    {
        // The heap is so small that the index stays packed.
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db", heap: new HeapPlan(() => 1 << 20));
        List<long> sizes = [];
        PutEach(step: 3, first: 0);
        store.JumpTo(Math.Max(firstJump, store.Keyspace.Revision + 1));
        PutEach(step: 3, first: 1);
        store.JumpTo(Math.Max(secondJump, store.Keyspace.Revision + 1));
        PutEach(step: 3, first: 2);
        Measure();
        PutEach(step: 2, first: 0);
        Measure();
        store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = Bytes("0"), RangeEnd = Bytes("1") });
        Measure();
        store.Compact(store.Keyspace.Revision);
        Measure();
        return sizes;

        void PutEach(int step, int first)
        {
            for (int key = first; key < Keys; key += step)
            {
                store.Put($"{key:d5}", "");
            }
        }

        void Measure()
        {
            sizes.Add(store.Keyspace.Heap.DataBytes);
            store.Backend.Commit();
            store.Keyspace.Reload();
            sizes.Add(store.Keyspace.Heap.DataBytes);
        }
    }
}
