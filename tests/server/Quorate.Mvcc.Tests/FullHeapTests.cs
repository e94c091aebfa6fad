using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;
using Quorate.Tests.Aging;
using static Quorate.Mvcc.Tests.TestStore;

namespace Quorate.Mvcc.Tests;

/// <summary>A store whose heap is always full takes other paths than one with ample memory, and must behave the same.</summary>
public sealed class FullHeapTests : IDisposable
{
    private const int Keys = 12_000;

    private readonly IFileSystem _files = new SimulatedDisk(1).Mount();
    private readonly TestStore _ample;
    private TestStore _full;

    public FullHeapTests() => (_ample, _full) = (new TestStore(_files, "/ample"), OpenFull());

    public void Dispose()
    {
        _ample.Dispose();
        _full.Dispose();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Keys_hashes_and_rows_are_the_same_after_random_changes_restarts_and_snapshots(int seed)
    {
        var random = new Random(seed);
        InBoth(store => store.Leases.Grant(1, 60));
        for (int step = 0; step < 40; step++)
        {
            if (seed > 1 && step % 15 == 5)
            {
                long raised = Past.JumpFrom(_ample.Keyspace.Revision, random, within: 100);
                InBoth(store => store.JumpTo(raised));
            }

            ChangeBoth(random);
            long at = random.NextInt64(Math.Max(1, _ample.Keyspace.CompactedRevision), _ample.Keyspace.Revision + 1);
            string from = KeyOf(random.Next(Keys));
            Assert.Equal(_ample.Read(from, ":", at), _full.Read(from, ":", at));
            Assert.Equal(_ample.Read(from, ":").Kvs.Count, _full.Read(from, ":", limit: 1).Count);
        }

        InBoth(store => store.Put("last", ""));
        Assert.Equal(_ample.Keyspace.HashKv(0), _full.Keyspace.HashKv(0));
        Assert.Equal(IndexText.Of(_ample.Keyspace, _ample.Leases), IndexText.Of(_full.Keyspace, _full.Leases));
        Assert.Equal(RowsOf(_ample), RowsOf(_full));
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void A_deletion_adds_no_memory_and_one_compaction_at_its_revision_frees_all(bool isInterrupted, bool isRecovered)
    {
        Fill(_full, Enumerable.Range(0, Keys), lease: 0);
        if (isRecovered)
        {
            _full.JumpTo(Past.RecoveredRevision);
        }

        Restart();
        long before = _full.Keyspace.Heap.DataBytes;
        using WatchStream stream = _full.Watches.Open();
        stream.Create(new WatchCreateRequest { Key = Bytes("0"), RangeEnd = Bytes(":") });

        Delete(_full, "0", ":");

        Assert.Equal(before, _full.Keyspace.Heap.DataBytes);
        Assert.InRange(_full.Backend.Pending.CommitSize, 0, 20 * Keys);
        _full.Watches.Dispatch();
        Assert.True(stream.TryRead()!.Created);
        Assert.Equal(Enumerable.Range(0, Keys).Select(KeyOf),
            stream.TryRead()!.Events.Select(each => each.ToMessage().Kv.Key.ToStringUtf8()));

        long deleted = _full.Keyspace.Revision;
        _full.Keyspace.Compact(deleted);
        _full.Keyspace.CompactStep(100);
        if (isInterrupted)
        {
            Restart();
        }

        FinishCompaction(_full);

        // The row of a recovery has an empty key, which stays.
        Assert.InRange(_full.Keyspace.Heap.DataBytes, 0, isRecovered ? 1000 : 0);
        Assert.Equal(Enumerable.Range(0, Keys).Select(sub => $"{deleted}_{sub} True {KeyOf(sub)}"),
            RowsOf(_full).Skip(isRecovered ? 1 : 0));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_snapshot_ends_a_running_read_only_if_both_indexes_do_not_fit(bool isFull)
    {
        TestStore store = isFull ? _full : _ample;
        Fill(store, Enumerable.Range(0, Keys), lease: 0);
        store.CopyTo("/snapshot");
        using var read = new Reading.MovableReadHold(store.Keyspace.OldStates, store.Keyspace.BeginRead().View)
        {
            Holder = "test",
        };
        read.Register(store.Keyspace.OldStates);

        store.Keyspace.Replace(() => store.Backend.Replace("/snapshot"));

        Assert.Equal((isFull, Keys), (read.Pages is null, store.Keyspace.KeyCount));
    }

    [Fact]
    public void A_compaction_of_scattered_deletions_does_not_copy_the_index_under_a_slow_reader()
    {
        Keyspace keys = _ample.Keyspace;
        Fill(_ample, Enumerable.Range(0, 3 * Keys), lease: 0);
        _ample.Backend.Commit();
        keys.Reload();
        long size = keys.Heap.DataBytes;
        keys.OldStates.MemoryLimit = () => size / 2;
        using var read = new Reading.MovableReadHold(keys.OldStates, keys.BeginRead().View)
        {
            Holder = "test",
            IsScanning = true,
        };
        read.Register(keys.OldStates);

        Enumerable.Range(0, 3 * Keys / 100).ToList().ForEach(number => Delete(_ample, KeyOf(100 * number), ""));
        _ample.Compact(keys.Revision);

        Assert.InRange(keys.OldStates.ShareOfIndex(keys.Keys), 0.1, 0.5);
        Assert.Equal(3 * Keys / 100 * 99, _ample.Read("0", ":").Kvs.Count);
        var skipped = keys.HashKv(_ample.Put(KeyOf(2), "").Header.Revision);
        _ample.CopyTo("/snapshot");
        _full.Backend.Commit();
        _full.Keyspace.Replace(() => _full.Backend.Replace("/snapshot"));
        Assert.Equal(skipped, _full.Keyspace.HashKv(keys.Revision));
        read.Dispose();
        InBoth(store => store.Compact(store.Put(KeyOf(1), "").Header.Revision));
        Assert.Equal(keys.CompactionHashes[^1], _full.Keyspace.CompactionHashes[^1]);
        Assert.Equal(RowsOf(_full), RowsOf(_ample));
        Assert.Equal(keys.KeyCount, keys.CountEntries([], null));
    }

    [Fact]
    public void Clients_lose_their_room_to_an_index_while_it_is_loaded()
    {
        _ample.Leases.Grant(1, 60);
        Fill(_ample, Enumerable.Range(0, Keys), lease: 1);
        _ample.Backend.Commit();
        var plan = new HeapPlan(() => 96 << 20);
        long before = plan.ClientRoom, during = before;

        StoreState loaded = StoreLoader.Load(_ample.Backend, -1, plan, (_, _) => during = plan.ClientRoom, makeRoom: null);

        Assert.InRange(before - during, loaded.Index.Bytes, plan.SortingBytes);
        Assert.Equal(before, plan.ClientRoom);
    }

    [Theory]
    [InlineData(10_000, 0)]
    [InlineData(10, 10_000)]
    public void Calls_and_the_log_leave_room_for_the_keys_of_a_snapshot_while_it_is_installed(int keySize, int valueSize)
    {
        Enumerable.Range(0, 400).ToList().ForEach(number => _ample.Put($"{number}".PadRight(keySize), new('v', valueSize)));
        _ample.CopyTo("/snapshot");
        var plan = new HeapPlan(() => 96 << 20);
        using var store = new TestStore(_files, "/new", "/new-index", plan);
        long atStart = 0, atEnd = 0, before = plan.RoomFor(HeapConsumer.Calls);

        store.Keyspace.Replace(() =>
        {
            store.Backend.Replace("/snapshot");
            atStart = plan.LimitOf(HeapConsumer.Log);
        }, () => atEnd = plan.RoomFor(HeapConsumer.Calls));

        Assert.Equal(8 << 20, atStart);
        Assert.InRange(before - atEnd, plan.DataBytes, (3 * plan.DataBytes) + (100 << 10));
        Assert.Equal(before - plan.DataBytes, plan.RoomFor(HeapConsumer.Calls));
    }

    [Fact]
    public void Leases_and_their_keys_are_counted_until_they_end()
    {
        _full.Leases.Grant(1, 60);
        _full.Leases.Grant(2, 60);
        Fill(_full, Enumerable.Range(0, 1000), lease: 1);
        Fill(_full, Enumerable.Range(0, 500).Select(number => 2 * number), lease: 2);
        Assert.InRange(_full.Leases.Bytes, 80_000, 100_000);

        _full.Keyspace.DeleteKeys(_full.Leases.Revoke(1));
        Assert.Equal(Enumerable.Range(0, 500).Select(number => KeyOf(2 * number)),
            _full.Read("0", ":").Kvs.Select(pair => pair.Key.ToStringUtf8()));
        _full.Keyspace.DeleteKeys(_full.Leases.Revoke(2));

        Assert.Equal(0, _full.Leases.Bytes);
    }

    private static string KeyOf(int number) => $"{number:d5}";

    private static void Fill(TestStore store, IEnumerable<int> numbers, long lease)
    {
        foreach (int[] some in numbers.Chunk(100))
        {
            store.Keyspace.Txn(new TxnRequest { Success = { some.Distinct().Select(number => PutOf(KeyOf(number), lease)) } });
        }
    }

    private static RequestOp PutOf(string key, long lease) => new() { RequestPut = new() { Key = Bytes(key), Lease = lease } };

    private static void Delete(TestStore store, string key, string end) =>
        store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = Bytes(key), RangeEnd = Bytes(end) });

    private static void FinishCompaction(TestStore store)
    {
        while (store.Keyspace.IsCompacting)
        {
            store.Keyspace.CompactStep(1000);
        }
    }

    private static List<string> RowsOf(TestStore store)
    {
        FinishCompaction(store);
        store.Backend.Commit();
        List<string> rows = [];
        BackendView view = store.Backend.AcquireView();
        view.VisitRows(0, (main, sub, isTombstone, value) =>
        {
            rows.Add($"{main}_{sub} {isTombstone} {System.Text.Encoding.UTF8.GetString(RowCodec.Decode(value).Key)}");
            return true;
        });
        view.Release();
        return rows;
    }

    private void ChangeBoth(Random random)
    {
        int[] numbers = [.. Enumerable.Range(0, 5000).Select(_ => random.Next(Keys))];
        string key = KeyOf(numbers[0]);
        long revision = _ample.Keyspace.Revision - random.Next(2);
        var deletion = new RequestOp { RequestDeleteRange = new() { Key = Bytes(key), RangeEnd = Bytes("\0") } };
        switch (random.Next(12))
        {
            case 0 or 1:
                InBoth(store => store.Keyspace.Txn(new TxnRequest { Success = { deletion, PutOf(KeyOf(numbers[1]), 0) } }));
                break;
            case 2:
                InBoth(store => store.Keyspace.DeleteKeys(store.Leases.Revoke(1)));
                InBoth(store => store.Leases.Grant(1, 60));
                break;
            case 3 or 4 when revision > _ample.Keyspace.CompactedRevision:
                _ample.Compact(revision);
                _full.Keyspace.Compact(revision);
                break;
            case 5:
                _full.Keyspace.StoreIndex(least: 0);
                break;
            case 6:
                Restart();
                break;
            case 7:
                _ample.CopyTo("/snapshot");
                _full.Backend.Commit();
                _full.Keyspace.Replace(() => _full.Backend.Replace("/snapshot"));
                break;
            default:
                InBoth(store => Fill(store, numbers, lease: numbers[0] % 2));
                break;
        }

        for (int steps = random.Next(40); steps > 0; steps--)
        {
            _full.Keyspace.CompactStep(500);
        }
    }

    private void InBoth(Action<TestStore> action) => Array.ForEach([_ample, _full], action);

    private void Restart()
    {
        _full.Backend.Commit();
        _full.Dispose();
        _full = OpenFull();
    }

    private TestStore OpenFull() => new(_files, "/full", "/index", new HeapPlan(() => 1 << 20));
}
