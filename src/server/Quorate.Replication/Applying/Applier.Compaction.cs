using Quorate.Diagnostics.Text;

namespace Quorate.Replication.Applying;

/// <summary>The applier's part of a compaction: the changes in memory. The committer does the reading.</summary>
internal sealed partial class Applier
{
    /// <summary>The number of keys whose old revisions one step removes. Writes wait for it, some 0.2 ms.</summary>
    private const int KeysCompacted = 256;

    private static readonly TimeSpan s_compactionPause = TimeSpan.FromMilliseconds(1);

    private long _lastCompactStep;
    private long _rowsBefore;
    private long? _compactionBegan;

    private TimeSpan CompactionDueIn => Left(s_compactionPause - _time.GetElapsedTime(_lastCompactStep));

    private void StepCompaction()
    {
        if (_compactionBegan is { } began && _keyspace.CanRemoveCompacted && CompactionDueIn == TimeSpan.Zero)
        {
            long? finished = _keyspace.RemoveCompacted(KeysCompacted);
            _lastCompactStep = _time.GetTimestamp();
            _options.Metrics.IndexCompactionPause.Observe(_keyspace.LastIndexStep.TotalMilliseconds);
            if (finished is { } revision)
            {
                EndCompaction(revision, _time.GetElapsedTime(began));
            }
        }

        if (_compactionBegan is null && _keyspace.IsCompacting)
        {
            (_compactionBegan, _rowsBefore) = (_time.GetTimestamp(), _keyspace.CompactedRows);
            Committer.Wake();
        }
    }

    private void EndCompaction(long revision, TimeSpan took)
    {
        _compactionBegan = null;
        _options.Metrics.CompactionTotal.Observe(took.TotalMilliseconds);
        _options.Metrics.LastCompaction.Set(_time.GetUtcNow().ToUnixTimeSeconds());
        long rows = _keyspace.CompactedRows - _rowsBefore;
        uint hash = _keyspace.CompactionHashes.LastOrDefault().Hash;

        // Commit at once: the line should have the new sizes, and a defragmentation may be waiting.
        _captures.Add(_ => _log.Info("finished scheduled compaction", ("compact-revision", revision), ("took", took),
            ("number-of-keys-compacted", rows), ("hash", hash), ("current-db-size-bytes", _backend.Size),
            ("current-db-size", ByteSize.Format(_backend.Size)), ("current-db-size-in-use-bytes", _backend.SizeInUse),
            ("current-db-size-in-use", ByteSize.Format(_backend.SizeInUse))));
    }
}
