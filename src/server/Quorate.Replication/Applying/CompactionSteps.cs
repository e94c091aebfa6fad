using Quorate.Diagnostics.Text;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Replication.Context;

namespace Quorate.Replication.Applying;

/// <summary>
/// Runs the applier's part of a compaction, which removes old revisions from the state in memory, in short steps between entries.
/// The committer's part is to read the database and find the obsolete rows.
/// </summary>
internal sealed class CompactionSteps(MemberContext local, ReplicatedState stores, DatabaseWorker committer,
    CommitBatchPolicy batches)
{
    /// <summary>
    /// The number of keys whose old revisions one step removes. It is small, because writes wait for each step, about 0.2 ms.
    /// </summary>
    private const int KeysCompacted = 256;

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(1);

    private readonly Keyspace _keyspace = stores.Keyspace;
    private readonly Backend _backend = stores.Backend;
    private readonly MemberMetrics _metrics = local.Options.Metrics;
    private readonly TimeProvider _time = local.Options.Time;
    private readonly Queue<(Task Removed, Action Respond)> _waiting = [];
    private long _lastStep = local.Options.Time.GetTimestamp();
    private long _rowsBefore;
    private long? _began;

    /// <summary>Whether there are obsolete rows or revisions to remove, or keys to pack. Any thread may read it.</summary>
    public bool HasWork => _keyspace.CanRemoveCompacted || _keyspace.Packer.IsPackingFully;

    /// <summary>
    /// Whether entries must wait for the running compaction, because their keys could exhaust the memory before it has freed any.
    /// That happens to a member that catches up, or is smaller than the others. A whole cluster that is full does not wait: it
    /// refuses writes below this size, and no entry adds keys during its alarm.
    /// </summary>
    public bool HoldsEntries => _keyspace.IsCompacting && !stores.Alarms.HasNoSpace
        && local.Options.Heap.DataBytes >= local.Options.Heap.DataCapacity;

    /// <summary>The time until the next step may run; negative if it is overdue.</summary>
    public TimeSpan DueIn => s_pause - _time.GetElapsedTime(_lastStep);

    /// <summary>Forgets the running compaction, because a snapshot has replaced the database.</summary>
    public void Forget() => _began = null;

    /// <summary>
    /// Runs an action on the committer's thread, once the compactions requested so far are committed and show in the sizes.
    /// </summary>
    public void WhenCommitted(Action respond) => _waiting.Enqueue((_keyspace.PhysicallyCompacted(), respond));

    public void StepIfDue()
    {
        if (_keyspace.Packer.IsPackingFully && DueIn <= TimeSpan.Zero)
        {
            _keyspace.ContinueFullPass();
            _lastStep = _keyspace.CanRemoveCompacted ? _lastStep : _time.GetTimestamp();
        }

        if (_began is { } began && _keyspace.CanRemoveCompacted && DueIn <= TimeSpan.Zero)
        {
            long? finished = _keyspace.RemoveCompacted(KeysCompacted);
            _lastStep = _time.GetTimestamp();
            _metrics.IndexCompactionPause.Observe(_keyspace.LastIndexStep.TotalMilliseconds);
            if (finished is { } revision)
            {
                End(revision, _time.GetElapsedTime(began));
            }
        }

        if (_began is null && _keyspace.IsCompacting)
        {
            (_began, _rowsBefore) = (_time.GetTimestamp(), _keyspace.CompactedRows);
            committer.Wake();
        }

        while (_waiting.TryPeek(out (Task Removed, Action Respond) next) && next.Removed.IsCompleted)
        {
            AfterCommit(_waiting.Dequeue().Respond);
        }
    }

    private void AfterCommit(Action action) => batches.Capture(_ =>
    {
        _backend.ReleasePages();
        action();
    });

    private void End(long revision, TimeSpan took)
    {
        _began = null;
        _metrics.CompactionTotal.Observe(took.TotalMilliseconds);
        _metrics.LastCompaction.Set(_time.GetUtcNow().ToUnixTimeSeconds());
        long rows = _keyspace.CompactedRows - _rowsBefore;
        uint hash = _keyspace.CompactionHashes.LastOrDefault().Hash;

        // Commit at once, so that the log line shows the sizes after the compaction, and because a defragmentation may be waiting
        // for this commit.
        AfterCommit(() => local.Log.Info("finished scheduled compaction", ("compact-revision", revision), ("took", took),
            ("number-of-keys-compacted", rows), ("hash", hash), ("current-db-size-bytes", _backend.Size),
            ("current-db-size", ByteSize.Format(_backend.Size)), ("current-db-size-in-use-bytes", _backend.SizeInUse),
            ("current-db-size-in-use", ByteSize.Format(_backend.SizeInUse))));
    }
}
