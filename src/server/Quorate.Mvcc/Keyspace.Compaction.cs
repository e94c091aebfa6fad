using System.Diagnostics;
using Quorate.Mvcc.Indexing;
using Quorate.Protocol;
using Quorate.Storage.Schema;

namespace Quorate.Mvcc;

/// <summary>
/// Compaction (spec 02 §6, 05 §8). Old revisions become unreadable at once. Then, in small steps between other changes, a
/// <see cref="CompactionScan"/> finds their rows, the applier deletes these, and finally it removes them from the key index.
/// </summary>
public sealed partial class Keyspace
{
    /// <summary>Beyond this number of waiting compactions the oldest is skipped: the later ones remove its rows too.</summary>
    private const int MaxWaitingCompactions = 4;

    private readonly Queue<(long Revision, long Previous)> _waitingCompactions = [];
    private readonly Queue<(long Revision, TaskCompletionSource Done)> _physicalWaiters = [];
    private volatile CompactionScan? _scan;
    private IEnumerator<KeyHistory>? _keysToCompact;
    private long _compactedRows;

    /// <summary>The number of rows that compactions have removed since the start.</summary>
    public long CompactedRows => Volatile.Read(ref _compactedRows);

    /// <summary>The time that the last <see cref="RemoveCompacted"/> spent on the key index.</summary>
    public TimeSpan LastIndexStep { get; private set; }

    /// <summary>Whether a compaction has not ended yet.</summary>
    public bool IsCompacting => _scan is not null;

    /// <summary>Whether <see cref="ScanCompacted"/> has work to do. It is thread-safe.</summary>
    public bool CanScanCompacted => _scan is { IsComplete: false };

    /// <summary>Whether <see cref="RemoveCompacted"/> has work to do. It is thread-safe.</summary>
    public bool CanRemoveCompacted => _scan is { IsComplete: true } or { Obsolete.IsEmpty: false };

    /// <summary>The revision of the last compaction whose end is committed; -1 if there is none. It is thread-safe.</summary>
    public long CommittedCompaction => DecodeCompaction(MetaKeys.FinishedCompaction);

    /// <summary>
    /// Compacts the history at a revision: from now on, older revisions cannot be read. The rows are removed in later steps. The
    /// returned task completes when all of them are removed from the store.
    /// </summary>
    public Task Compact(long revision)
    {
        if (revision <= CompactedRevision)
        {
            throw EtcdErrors.Compacted;
        }

        if (revision > _state.Revision)
        {
            throw EtcdErrors.FutureRevision;
        }

        if (_waitingCompactions.Count == MaxWaitingCompactions)
        {
            _waitingCompactions.Dequeue();
        }

        _backend.Put(Buckets.Meta, MetaKeys.ScheduledCompaction, RevisionKey.Encode(revision, 0, false));
        _waitingCompactions.Enqueue((revision, CompactedRevision));
        _state.Compacted = revision;
        _scan ??= NextScan();
        return PhysicallyCompacted();
    }

    /// <summary>Returns a task that completes when the compactions requested so far have removed all their rows.</summary>
    public Task PhysicallyCompacted()
    {
        if (!IsCompacting)
        {
            return Task.CompletedTask;
        }

        var waiter = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _physicalWaiters.Enqueue((CompactedRevision, waiter));
        return waiter.Task;
    }

    /// <summary>Continues the compaction with some more rows and keys, for a store that only one thread changes.</summary>
    public void CompactStep(int keys)
    {
        for (int left = keys; left > 0 && CanScanCompacted;)
        {
            left -= ScanCompacted(left);
        }

        RemoveCompacted(keys);
    }

    /// <summary>Looks for obsolete rows among some more rows, and returns how many it has read. The committer calls it.</summary>
    public int ScanCompacted(int rows)
    {
        // Take the scan first: a view from before its start could lack its last rows.
        if (_scan is not { IsComplete: false } scan)
        {
            return 0;
        }

        StoreReading reading = BeginRead();
        try
        {
            return reading.State == scan.State ? scan.Step(reading.Rows, rows) : 0;
        }
        finally
        {
            reading.Rows.Release();
        }
    }

    /// <summary>
    /// Deletes the obsolete rows found so far. After the scan, removes the old revisions of some more keys from the index. The
    /// applier calls it between two log entries. Returns the revision of the compaction if this step has ended it.
    /// </summary>
    public long? RemoveCompacted(int keys)
    {
        LastIndexStep = TimeSpan.Zero;
        if (_scan is not { } scan)
        {
            return null;
        }

        // Read this before the queue, which is final only once the scan is complete.
        bool isScanned = scan.IsComplete;
        while (scan.Obsolete.TryDequeue(out List<Revision>? rows))
        {
            rows.ForEach(row => _backend.Delete(Buckets.Key, RevisionKey.Encode(row.Main, row.Sub, row.IsTombstone)));
        }

        if (!isScanned || CompactIndex(scan.Revision, keys))
        {
            return null;
        }

        if (scan.Hash is { } hash)
        {
            AddCompactionHash(hash);
        }

        Index.ExpectPacking();
        _backend.Put(Buckets.Meta, MetaKeys.FinishedCompaction, RevisionKey.Encode(scan.Revision, 0, false));
        _scan = NextScan();
        EndPhysicalWaits(scan.Revision);
        return scan.Revision;
    }

    /// <summary>Removes the old revisions of some more keys from the index. Returns false after the last key.</summary>
    private bool CompactIndex(long revision, int keys)
    {
        // A published view never changes, so it can be enumerated over many steps. Keys that are added later have no history
        // before the compaction.
        _keysToCompact ??= Index.Published.Histories().GetEnumerator();
        long start = Stopwatch.GetTimestamp();
        var removed = new List<Revision>();
        int count = 0;
        for (; count < keys && _keysToCompact.MoveNext(); count++)
        {
            Index.Compact(_keysToCompact.Current.Key, revision, removed);
        }

        _keysToCompact = count < keys ? null : _keysToCompact;
        Index.Publish(_state.Revision);
        LastIndexStep = Stopwatch.GetElapsedTime(start);
        Volatile.Write(ref _compactedRows, _compactedRows + removed.Count);
        return _keysToCompact is not null;
    }

    private CompactionScan? NextScan() => _waitingCompactions.TryDequeue(out (long Revision, long Previous) next)
        ? new CompactionScan(_state, next.Revision, next.Previous)
        : null;

    private void EndPhysicalWaits(long through)
    {
        while (_physicalWaiters.Count > 0 && _physicalWaiters.Peek().Revision <= through)
        {
            _physicalWaiters.Dequeue().Done.SetResult();
        }
    }

    /// <summary>Forgets the compactions of a store that a snapshot replaces.</summary>
    private void DropCompactions()
    {
        _waitingCompactions.Clear();
        _scan = null;
        _keysToCompact = null;
    }

    /// <summary>Continues a compaction that the database records as unfinished.</summary>
    private void ResumeCompaction()
    {
        if (CompactedRevision > CommittedCompaction)
        {
            _scan = new CompactionScan(_state, CompactedRevision, previous: null);
        }
        else
        {
            EndPhysicalWaits(long.MaxValue);
        }
    }
}
