namespace Quorate.Mvcc;

/// <summary>The public side of compaction. <see cref="CompactionQueue"/> does the work.</summary>
internal sealed partial class Keyspace
{
    /// <summary>Raised on the applier thread before the history is compacted at a revision.</summary>
    internal event Action<long>? Compacting;

    /// <summary>The number of rows that compactions have removed since the keyspace was opened.</summary>
    public long CompactedRows => _compactions.CompactedRows;

    /// <summary>The time that the last <see cref="RemoveCompacted"/> spent on the key index.</summary>
    public TimeSpan LastIndexStep => _compactions.LastIndexStep;

    /// <summary>
    /// Whether a compaction is in progress, that is, has yet to remove old revisions from the database or the index.
    /// </summary>
    public bool IsCompacting => _compactions.Scan is not null;

    /// <summary>Whether <see cref="ScanCompactedRows"/> has work to do. It is thread-safe.</summary>
    public bool CanScanCompacted => _compactions.Scan is { IsComplete: false };

    /// <inheritdoc cref="CompactionQueue.Scan"/>
    internal CompactionScan? RunningCompaction => _compactions.Scan;

    /// <summary>Whether <see cref="RemoveCompacted"/> has work to do. It is thread-safe.</summary>
    public bool CanRemoveCompacted => _compactions.Scan is { IsComplete: true } or { Obsolete.IsEmpty: false };

    /// <summary>
    /// The revision of the last compaction that has finished, as far as the database has committed that; -1 if there is none. It
    /// is thread-safe.
    /// </summary>
    public long CommittedCompaction => _compactions.FinishedInDatabase;

    /// <summary>
    /// Compacts the history at a revision: from now on, older revisions cannot be read. The rows are removed in later steps.
    /// </summary>
    internal void BeginCompaction(long revision)
    {
        if (revision > _state.Compacted && revision <= _state.Revision)
        {
            Compacting?.Invoke(revision);
        }

        _compactions.Schedule(_state, revision);
    }

    /// <summary>Returns a task that completes when the compactions requested so far have removed all their rows.</summary>
    public Task PhysicallyCompacted() => _compactions.WhenRemoved(_state);

    /// <summary>
    /// Scans about this many more rows for those that the running compaction makes obsolete, and returns the number and the size
    /// of those that it has read. The thread that commits the database calls it.
    /// </summary>
    /// <param name="estimates">Whether to call <see cref="CompactionScan.Estimate"/> first.</param>
    internal (int Count, long Bytes) ScanCompactedRows(int rows, bool estimates = false)
    {
        // Get the running scan before BeginRead takes a view of the database. A view from before the compaction began could lack
        // the last rows that the scan has to visit.
        if (_compactions.Scan is not { IsComplete: false } scan)
        {
            return default;
        }

        IndexAndRowsView reading = BeginRead();
        try
        {
            if (reading.State != scan.State)
            {
                return default;
            }

            if (estimates)
            {
                scan.Estimate(reading.Rows);
            }

            return scan.Step(reading.Rows, rows);
        }
        finally
        {
            reading.Rows.Release();
        }
    }

    /// <summary>
    /// Deletes obsolete rows that <see cref="ScanCompactedRows"/> has found. Once the scan is complete and all are deleted,
    /// it removes the old revisions of about this many keys from the index. The applier calls it between two log entries. Returns
    /// the revision of the compaction if this step has finished it; otherwise null.
    /// </summary>
    public long? RemoveCompacted(int keys)
    {
        LimitRetainedMemory();
        return _compactions.RemoveSome(_state, keys);
    }

    /// <summary>Runs a step of the packer's full pass. The applier calls it between two log entries.</summary>
    internal void ContinueFullPass()
    {
        LimitRetainedMemory();
        _state.Packer.ContinueFullPass(_state.Revision);
    }
}
