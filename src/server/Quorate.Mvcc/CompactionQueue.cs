using System.Diagnostics;
using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Protocol;
using Quorate.Storage.Schema;

namespace Quorate.Mvcc;

/// <summary>
/// The running and the waiting compaction of a keyspace (spec 02 §6, 05 §8). Old revisions become unreadable at once. Then, in
/// small steps between other changes, a <see cref="CompactionScan"/> finds their rows, the applier deletes these, and finally it
/// removes them from the key index. Only the applier calls the methods.
/// </summary>
/// <param name="hashed">
/// Called with the hash of the history when a compaction ends. A compaction that was resumed from the database has no hash.
/// </param>
internal sealed class CompactionQueue(Backend backend, HeapPlan heap, Action<KeyHash> hashed)
{
    private const int MaxHashes = 10;

    private readonly Queue<(long Revision, TaskCompletionSource Done)> _physicalWaiters = [];
    private volatile CompactionScan? _scan;

    /// <summary>
    /// The compaction that runs next. A later one takes its place, because that removes the same rows and more, in one pass over
    /// the rows that stay.
    /// </summary>
    private (long Revision, long Previous)? _waiting;

    /// <summary>
    /// The last phase of the running compaction, which cleans the key index. It is null until the scan of the rows is complete,
    /// and if no compaction runs.
    /// </summary>
    private IndexCompaction? _ofIndex;
    private long _compactedRows;

    /// <summary>The number of rows that compactions have removed since the keyspace was opened.</summary>
    public long CompactedRows => Volatile.Read(ref _compactedRows);

    /// <summary>The time that the last <see cref="RemoveSome"/> spent on the key index.</summary>
    public TimeSpan LastIndexStep { get; private set; }

    /// <summary>The scan of the running compaction; null if none runs. Any thread may read it.</summary>
    public CompactionScan? Scan => _scan;

    /// <summary>
    /// The revision of the last requested compaction that the committed database records, finished or not; -1 if there is none.
    /// </summary>
    public long ScheduledInDatabase => ReadRevision(MetaKeys.ScheduledCompaction);

    /// <summary>The revision of the last compaction whose end is committed; -1 if there is none. It is thread-safe.</summary>
    public long FinishedInDatabase => ReadRevision(MetaKeys.FinishedCompaction);

    private long DataBytes => backend.DataSize + backend.UncommittedBytes;

    /// <summary>Makes the revisions before the given one unreadable, and queues the removal of their rows.</summary>
    public void Schedule(StoreState state, long revision)
    {
        if (revision <= state.Compacted)
        {
            throw EtcdErrors.Compacted;
        }

        if (revision > state.Revision)
        {
            throw EtcdErrors.FutureRevision;
        }

        backend.Put(Buckets.Meta, MetaKeys.ScheduledCompaction, RevisionKey.Encode(revision, 0, false));
        _waiting = (revision, state.Compacted);
        state.Compacted = revision;
        _scan?.HasSuccessor = true;
        _scan ??= NextScan(state);
    }

    /// <summary>Returns a task that completes when the compactions requested so far have removed all their rows.</summary>
    public Task WhenRemoved(StoreState state)
    {
        if (_scan is null)
        {
            return Task.CompletedTask;
        }

        var waiter = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _physicalWaiters.Enqueue((state.Compacted, waiter));
        return waiter.Task;
    }

    /// <inheritdoc cref="Keyspace.RemoveCompacted"/>
    public long? RemoveSome(StoreState state, int keys)
    {
        LastIndexStep = TimeSpan.Zero;
        if (_scan is not { } scan)
        {
            return null;
        }

        // Read IsComplete before emptying the queue of obsolete rows. In the other order, the scan could add its last rows and
        // complete in between, and those rows would never be deleted.
        bool isScanned = scan.IsComplete;
        while (scan.Obsolete.TryDequeue(out (List<Revision> Rows, int Seen) step))
        {
            step.Rows.ForEach(row => backend.Delete(Buckets.Key, RevisionKey.Encode(row.Main, row.Sub, row.IsTombstone)));
            backend.Pending.NoteDecoded(Math.Min(step.Seen, (long)step.Rows.Count * Batch.ItemsPerPage));
            Volatile.Write(ref _compactedRows, _compactedRows + step.Rows.Count);
            if (backend.Pending.CommitSize > heap.LimitOf(HeapConsumer.Batches) / 4)
            {
                return null;
            }
        }

        if (!isScanned || CompactIndex(state, scan, keys))
        {
            return null;
        }

        if (scan.Hash is { } hash)
        {
            state.CompactionHashes = [.. state.CompactionHashes.Append(hash).TakeLast(MaxHashes)];
            hashed(hash);
        }

        _ofIndex = null;
        backend.Put(Buckets.Meta, MetaKeys.FinishedCompaction, RevisionKey.Encode(scan.Revision, 0, false));
        _scan = NextScan(state);
        EndPhysicalWaits(scan.Revision);
        return scan.Revision;
    }

    /// <summary>Forgets the compactions of a store that a snapshot replaces.</summary>
    public void Drop()
    {
        _waiting = null;
        _scan = null;
        _ofIndex = null;
    }

    /// <summary>
    /// Continues a compaction that the database records as unfinished. If there is none, completes all tasks that
    /// <c>WhenRemoved</c> has returned.
    /// </summary>
    public void Resume(StoreState state)
    {
        if (state.Compacted > FinishedInDatabase)
        {
            _scan = new CompactionScan(state, state.Compacted, previous: null, DataBytes);
        }
        else
        {
            EndPhysicalWaits(long.MaxValue);
        }
    }

    /// <summary>Removes the old revisions of some more keys from the index. Returns false after the last key.</summary>
    private bool CompactIndex(StoreState state, CompactionScan scan, int keys)
    {
        long start = Stopwatch.GetTimestamp();
        bool hasMore = (_ofIndex ??= new IndexCompaction(state.Index, state.Packer, scan.Revision)).Step(keys);
        double steps = 1 + state.Index.Published.Packed.RunCount + (state.Index.HistoryCount / keys);
        scan.CleanedShare = Math.Min(scan.CleanedShare + (1 / steps), 1);
        state.Index.Publish(state.Revision);
        LastIndexStep = Stopwatch.GetElapsedTime(start);
        return hasMore;
    }

    private CompactionScan? NextScan(StoreState state)
    {
        ((long Revision, long Previous)? next, _waiting) = (_waiting, null);
        return next is (long revision, long previous) ? new CompactionScan(state, revision, previous, DataBytes) : null;
    }

    private void EndPhysicalWaits(long through)
    {
        while (_physicalWaiters.Count > 0 && _physicalWaiters.Peek().Revision <= through)
        {
            _physicalWaiters.Dequeue().Done.SetResult();
        }
    }

    private long ReadRevision(byte[] key)
    {
        byte[] value = backend.ReadMeta(key);
        return value.Length == 0 ? -1 : RevisionKey.Decode(value).Main;
    }
}
