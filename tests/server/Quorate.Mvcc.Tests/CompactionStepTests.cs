using Quorate.Protocol;
using Quorate.Simulation.Disks;
using Quorate.Storage.Schema;

namespace Quorate.Mvcc.Tests;

/// <summary>Tests that the steps of a compaction have a bounded size and do not disturb readers.</summary>
public sealed class CompactionStepTests
{
    [Fact]
    public void Overlapping_compactions_give_the_same_result_as_sequential_compactions()
    {
        using TestStore sequential = Filled(), overlapping = Filled();
        List<Task> physical = [];
        for (long revision = 30; revision <= 300; revision += 30)
        {
            sequential.Compact(revision);
            physical.Add(overlapping.Keyspace.Compact(revision));
            overlapping.Keyspace.CompactStep(1);
            Assert.Equal(sequential.Keyspace.HashKv(0), overlapping.Keyspace.HashKv(0));
        }

        Assert.DoesNotContain(physical, task => task.IsCompleted);
        while (overlapping.Keyspace.IsCompacting)
        {
            overlapping.Keyspace.CompactStep(7);
        }

        Assert.All(physical, task => Assert.True(task.IsCompleted));
        Assert.Equal([30, 300], overlapping.Keyspace.CompactionHashes.Select(hash => hash.HashRevision));
        Assert.Subset(sequential.Keyspace.CompactionHashes.ToHashSet(), overlapping.Keyspace.CompactionHashes.ToHashSet());
        Assert.Equal(Rows(sequential), Rows(overlapping));
    }

    [Fact]
    public void A_compaction_of_more_keys_than_one_step_visits_keeps_exactly_the_newest_rows()
    {
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        var random = new Random(1);
        Dictionary<int, long> newest = [];
        for (int round = 0; round < 2; round++)
        {
            for (int count = 0; count < 2 * KeptRevisions.KeysPerRun; count++)
            {
                int key = random.Next(3 * KeptRevisions.KeysPerRun);
                newest[key] = store.Put($"{key}", "").Header.Revision;
            }

            uint hash = store.Keyspace.HashKv(0).Hash;
            store.Compact(store.Keyspace.Revision);

            Assert.Equal(hash, store.Keyspace.CompactionHashes[^1].Hash);
            Assert.Equal(newest.Values.Order(), Rows(store).Select(row => RevisionKey.Decode(Convert.FromHexString(row)).Main));
        }
    }

    /// <summary>Also checks that the compaction step closes its read transaction.</summary>
    [Fact]
    public void One_batch_of_a_compaction_scans_only_a_few_revisions_if_the_values_are_large()
    {
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        for (int count = 0; count < 5; count++)
        {
            store.Put("large", new string('x', 1 << 19));
        }

        store.Keyspace.Compact(store.Keyspace.Revision);
        Assert.Equal(2, store.Keyspace.ScanCompacted(1000));
        store.Backend.Commit();
        Assert.Equal(1, store.Backend.OpenReads);
    }

    [Fact]
    public async Task A_running_HashKV_is_neither_restarted_nor_changed_by_compactions()
    {
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        for (int count = 0; count < 12; count++)
        {
            store.Put($"k{count % 6}", new string('x', 1 << 19));
        }

        store.Compact(4);

        // Reloading rebuilds the key index in its compact form (PackedKeyRun), so that the test covers that form too.
        store.Keyspace.Reload();
        KeyHash expected = store.Keyspace.HashKv(0);
        int steps = 0;
        KeyHash found = await store.Keyspace.HashAsync(0, () =>
        {
            Assert.InRange(++steps, 1, 6);
            for (int key = 0; key < 6; key++)
            {
                store.Put($"k{key}", new string('y', 1 << 19));
            }

            store.Compact(store.Keyspace.Revision);
            store.Backend.Commit();
            return default;
        });
        Assert.True(steps > 1);
        Assert.Equal(expected, found);
    }

    [Fact]
    public void A_reader_of_previous_values_for_watch_events_still_sees_revisions_compacted_after_it_was_opened()
    {
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        long first = store.Put("key", "first").Header.Revision;
        store.Put("key", "second");
        store.Keyspace.Reload();
        using var previous = new Watching.PreviousValueReader(store.Keyspace, first + 1);
        store.Compact(store.Keyspace.Revision);
        store.Backend.Commit();
        using Lock.Scope step = previous.Enter();
        ReadOnlySpan<byte> pair = previous.Of(new Watching.WatchEvent(new Change([.. "key"u8], null, 0), first + 1));
        Assert.Equal("first", Protocol.KeyValues.KeyValue.Parser.ParseFrom(pair).Value.ToStringUtf8());
    }

    private static TestStore Filled()
    {
        var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        var random = new Random(1);
        while (store.Keyspace.Revision < 320)
        {
            store.Put($"k{random.Next(9)}", $"{random.Next()}");
            store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = TestStore.Bytes($"k{random.Next(20)}") });
        }

        return store;
    }

    private static IEnumerable<string> Rows(TestStore store)
    {
        store.Backend.Commit();
        return store.Backend.ReadAll(Buckets.Key).Select(row => Convert.ToHexString(row.Key));
    }
}
