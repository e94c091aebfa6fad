using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

public sealed class HistorySizeScanTests
{
    private static readonly KeyRange s_range = new([.. "b"u8], [.. "c"u8]);

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void HistorySizeScan_does_not_count_revisions_that_a_running_compaction_will_delete(int seed)
    {
        var random = new Random(seed);
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        for (int round = 0; round < 10; round++)
        {
            for (int change = 0; change < 300; change++)
            {
                Change(store, random);
            }

            store.Keyspace.Compact(store.Keyspace.Revision - random.Next(20));
            var scan = new HistorySizeScan(store.Keyspace, s_range);
            int steps = 0;
            for (; scan.Step(10); steps++)
            {
                Change(store, random);
                store.Keyspace.CompactStep(20);
                store.Backend.Commit();
            }

            while (store.Keyspace.IsCompacting)
            {
                store.Keyspace.CompactStep(100);
            }

            store.Backend.Commit();
            Assert.InRange(steps, 3, 100);
            Assert.Equal(SizeOfRows(store, scan.Revision), scan.Bytes);
            Assert.Equal(store.Read("b", "c").Kvs.Count, store.Keyspace.CountKeys(s_range));
        }
    }

    private static void Change(TestStore store, Random random)
    {
        string key = $"{"abc"[random.Next(3)]}{random.Next(60)}";
        if (random.Next(4) == 0)
        {
            store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = TestStore.Bytes(key) });
        }
        else
        {
            store.Put(key, new string('v', random.Next(100)));
        }
    }

    private static long SizeOfRows(TestStore store, long through)
    {
        long size = 0;
        BackendView view = store.Backend.AcquireView();
        view.VisitRows(0, (main, _, _, value) =>
        {
            RowParts row = RowCodec.Decode(value);
            size += main <= through && s_range.Contains(row.Key) ? 64 + row.Key.Length + row.Value.Length : 0;
            return true;
        });
        view.Release();
        return size;
    }
}
