using System.Runtime.CompilerServices;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Simulation.Disks;
using static Quorate.Mvcc.Tests.TestStore;

namespace Quorate.Mvcc.Tests;

/// <summary>
/// What readers and watchers keep of committed batches and replaced keys stays within the limit, although no timer ever fires
/// and no other thread runs. The garbage collector tells what is really kept.
/// </summary>
public sealed class RetainedMemoryTests : IDisposable
{
    private const int Keys = 12_000;
    private const int KeyLength = 200;
    private const int ValueLength = 100_000;
    private const long Limit = 450_000;

    private readonly TestStore _store;
    private readonly List<string> _ended = [];
    private readonly List<IDisposable> _readers = [];
    private long _heap = 1 << 30;

    public RetainedMemoryTests()
    {
        _store = new TestStore(new SimulatedDisk(1).Mount(), "/db", heap: new HeapPlan(() => _heap));
        Keyspace.OldStates.Time = new FakeTimeProvider();
        Keyspace.OldStates.MemoryLimit = () => Limit;
        Keyspace.OldStates.Ended += (hold, _) => _ended.Add(hold.Holder);
    }

    private Keyspace Keyspace => _store.Keyspace;

    public void Dispose()
    {
        _readers.ForEach(reader => reader.Dispose());
        _store.Dispose();
    }

    [Fact]
    public void Readers_that_a_compaction_has_passed_are_ended_before_they_keep_too_many_batches()
    {
        List<WeakReference> rows = WriteBesideReaders(compacts: true);

        Assert.InRange(CountAlive(rows) * ValueLength, ValueLength, Limit);
        Assert.NotEmpty(_ended);
        Assert.Equal(ValueLength, ((RangeResponse)((LazyResponse)_readers[^1]).ToMessage()).Kvs[0].Value.Length);
    }

    [Fact]
    public void Readers_that_can_move_on_give_up_their_batches_and_continue()
    {
        List<WeakReference> rows = WriteBesideReaders(compacts: false);

        Assert.InRange(CountAlive(rows) * ValueLength, 0, Limit);
        Assert.Empty(_ended);
        Assert.Equal("abcdefghijkl", string.Concat(_readers.Cast<LazyResponse>()
            .Select(response => ((RangeResponse)response.ToMessage()).Kvs[0].Value.ToStringUtf8()[0])));
    }

    [Theory]
    [InlineData("open batch")]
    [InlineData("frozen batch")]
    [InlineData("view of a committed batch")]
    [InlineData("queue of the hub")]
    public void A_running_compaction_does_not_copy_keys_while_their_deletion_is_in_use(string holder)
    {
        WeakReference[] runs = FillAndBeginCompaction();
        Action release = DeleteAllInto(holder);

        StepCompaction();

        Assert.Equal(0, ReplacedBytes(runs));
        release();
        StepCompaction();
        Assert.False(Keyspace.IsCompacting);
        Assert.DoesNotContain(runs, run => CurrentRuns().Contains(run.Target));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_stalled_watcher_loses_its_deleted_keys_to_a_compaction_and_reads_them_again(bool isLate)
    {
        WeakReference[] runs = FillAndBeginCompaction();
        WatchStream stream = DeleteAllBeforeStalledWatcher(isLate);

        StepCompaction();

        Assert.False(Keyspace.IsCompacting);
        Assert.InRange(ReplacedBytes(runs), 0, Limit);
        Assert.Equal(Enumerable.Range(0, Keys).Select(KeyOf), DeletedKeysOf(stream));
    }

    [Fact]
    public void A_stalled_watcher_keeps_the_keys_that_a_compaction_drops_while_the_heap_has_room()
    {
        FillAndBeginCompaction();
        _heap = 64 << 20;
        WatchStream stream = DeleteAllBeforeStalledWatcher(isLate: false);

        _store.Compact(_store.Put("later", "").Header.Revision);

        Assert.Equal(Enumerable.Range(0, Keys).Select(KeyOf), DeletedKeysOf(stream));
    }

    private static string KeyOf(int number) => $"{number:d5}".PadRight(KeyLength);

    private static IEnumerable<string> DeletedKeysOf(WatchStream stream) =>
        stream.TryRead()!.Events.Select(each => each.ToMessage().Kv.Key.ToStringUtf8());

    private static int CountAlive(List<WeakReference> objects)
    {
        GC.Collect();
        return objects.Count(each => each.IsAlive);
    }

    /// <summary>Commits twelve large rows, each beside a response that is never sent.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private List<WeakReference> WriteBesideReaders(bool compacts)
    {
        List<WeakReference> rows = [];
        Keyspace.Changed += (_, changes) =>
            rows.AddRange(changes.Where(each => each.Row!.Length > ValueLength).Select(each => new WeakReference(each.Row)));
        for (char value = 'a'; value <= 'l'; value++)
        {
            _store.Put("large", new string(value, ValueLength));
            LazyResponse response = Keyspace.BeginRange(new RangeRequest { Key = Bytes("large") });
            response.Plan();
            response.Read.Register(Keyspace.OldStates);
            _readers.Add(response);
            _store.Put("small", "");
            if (compacts)
            {
                _store.Compact(Keyspace.Revision);
            }

            _store.Backend.Commit();
        }

        _store.Put("small", "");
        return rows;
    }

    /// <summary>
    /// Fills the heap, with an obsolete revision in every run, so that the compaction copies all. Returns the keys of each run.
    /// </summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private WeakReference[] FillAndBeginCompaction()
    {
        foreach (int number in Enumerable.Range(0, Keys).Concat(Enumerable.Range(0, Keys / 100).Select(each => 100 * each)))
        {
            _store.Put(KeyOf(number), "");
        }

        _store.Backend.Commit();
        Keyspace.Reload();
        _heap = 1 << 20;
        Keyspace.Compact(Keyspace.Revision);
        WeakReference[] runs = [.. CurrentRuns().Select(keys => new WeakReference(keys))];
        Assert.True(runs.Length > 4);
        return runs;
    }

    /// <summary>Deletes all keys so that only the holder refers to them. Returns the action that lets it go on.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private Action DeleteAllInto(string holder)
    {
        switch (holder)
        {
            case "open batch":
                DeleteAll();
                return _store.Backend.Commit;
            case "frozen batch":
                DeleteAll();
                _store.Backend.Freeze();
                return _store.Backend.CommitFrozen;
            case "view of a committed batch":
                BackendView view = _store.Backend.AcquireView();
                DeleteAll();
                _store.Backend.Commit();
                return view.Release;
            default:
                Watch(Open(), "other", "");
                DeleteAll();
                _store.Backend.Commit();
                return _store.Watches.Dispatch;
        }
    }

    /// <param name="isLate">Whether the watcher reads the events from the store.</param>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private WatchStream DeleteAllBeforeStalledWatcher(bool isLate)
    {
        WatchStream stream = Open();
        if (!isLate)
        {
            Watch(stream, "0", ":");
        }

        DeleteAll();
        _store.Backend.Commit();
        _store.Watches.Dispatch();
        if (isLate)
        {
            // The watchers of a caller catch up together, so a stream that reads gets the events queued for this one too.
            using WatchStream reading = _store.Watches.Open();
            Watch(stream, "0", ":", Keyspace.Revision);
            Assert.Null(reading.TryRead());
        }

        Assert.Equal(Keys, _store.Watches.PendingEventCount);
        return stream;
    }

    private WatchStream Open()
    {
        WatchStream stream = _store.Watches.Open();
        _readers.Add(stream);
        return stream;
    }

    private static void Watch(WatchStream stream, string key, string end, long from = 0)
    {
        stream.Create(new WatchCreateRequest { Key = Bytes(key), RangeEnd = Bytes(end), StartRevision = from });
        Assert.True(stream.TryRead()!.Created);
    }

    private void DeleteAll() => Keyspace.DeleteRange(new DeleteRangeRequest { Key = Bytes("0"), RangeEnd = Bytes(":") });

    /// <summary>Runs more steps than the compaction needs unless it pauses.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private void StepCompaction()
    {
        for (int step = 0; step < 200; step++)
        {
            Keyspace.CompactStep(1000);
        }
    }

    private SortedKeys[] CurrentRuns() =>
        [.. Enumerable.Range(0, Keyspace.Keys.Packed.RunCount).Select(number => Keyspace.Keys.Packed[number].Keys)];

    /// <summary>Returns the bytes of the given keys that the index no longer has, but that are still in memory.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private long ReplacedBytes(WeakReference[] runs)
    {
        GC.Collect();
        return runs.Select(run => run.Target).OfType<SortedKeys>().Except(CurrentRuns()).Sum(keys => keys.MemorySize);
    }
}
