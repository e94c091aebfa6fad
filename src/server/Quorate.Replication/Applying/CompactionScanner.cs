using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Server.Replication;

namespace Quorate.Replication.Applying;

/// <summary>
/// Runs the committer's part of a compaction, the scan of the history, between commits. The scan yields to writes, but they pay
/// for the history that they make: each committed byte owes some scanned bytes, whatever the pauses. So a scan that is slower
/// than the writes slows them down, instead of falling behind until the quota stops them. It belongs to the committer's thread.
/// </summary>
internal sealed class CompactionScanner(Keyspace keyspace, Backend backend, MemberOptions options)
{
    /// <summary>
    /// The bytes that a written byte owes. A scan reads the live rows as well as the obsolete ones, so at this rate it ends
    /// before the writes have added a quarter of the database.
    /// </summary>
    private const int ScannedPerWritten = 4;

    /// <summary>The debt of the largest batch. More is forgiven, so that the writes recover soon after a slow disk has.</summary>
    private const long MaxDebt = ScannedPerWritten * (40L << 20);

    /// <summary>The longest time for which the debt delays the next commit. It is well below the timeout of a write.</summary>
    private static readonly TimeSpan s_longestRun = TimeSpan.FromSeconds(1);

    private readonly BackgroundPace _pace = new(keyspace, options.Time) { FreesMemory = true };
    private readonly TimeProvider _time = options.Time;

    /// <summary>The bytes that are still owed. Until the next commit, it is negative if the scan has done more.</summary>
    private long _debt;
    private int _stepsSinceCommit;

    /// <summary>The pause that an explicit --compaction-sleep-interval demands after the last run, and its start.</summary>
    private (TimeSpan Length, long Since) _explicitPause;
    private volatile bool _isBehind;

    /// <summary>
    /// Whether the scan may continue. A commit needs free space for copies of all pages from which rows were removed. So once the
    /// disk has less room than four times what the steps since the last commit may have scanned, the scan pauses until their
    /// removals are committed.
    /// </summary>
    public bool HasWork => keyspace.CanScanCompacted
        && (_stepsSinceCommit * 4L * BackgroundPace.BytesPerStep <= (options.Disk?.Spare ?? long.MaxValue)
            || (backend.PendingOperations == 0 && !keyspace.CanRemoveCompacted));

    /// <summary>The time until the next run; zero or less if it is due.</summary>
    public TimeSpan DueIn => _debt > 0 ? _explicitPause.Length - _time.GetElapsedTime(_explicitPause.Since) : _pace.DueIn;

    /// <summary>Whether the last run had too little time to pay the debt. Any thread may read it.</summary>
    public bool IsBehind => _isBehind && keyspace.CanScanCompacted;

    /// <summary>Records a commit that has added this many bytes of rows.</summary>
    public void NoteCommit(long rowBytes)
    {
        _debt = keyspace.CanScanCompacted ? Math.Clamp(_debt + (ScannedPerWritten * rowBytes), 0, MaxDebt) : 0;
        _stepsSinceCommit = 0;
    }

    /// <summary>Makes one step of the scan, and more while a debt remains.</summary>
    /// <param name="stepped">Called after each step, which may have found rows to remove.</param>
    public void Run(Action stepped)
    {
        long began = _time.GetTimestamp(), rows = 0;
        _ = _pace.TryBegin();
        do
        {
            (int read, long bytes) = keyspace.ScanCompactedRows(options.CompactionBatchLimit);
            (rows, _stepsSinceCommit) = (rows + read, _stepsSinceCommit + 1);

            // A step without rows has walked the index instead, which takes about as long as a full one.
            _debt -= read > 0 ? bytes : BackgroundPace.BytesPerStep;
            _isBehind = _debt > 0 && _time.GetElapsedTime(began) >= s_longestRun;
            stepped();
        }
        while (_debt > 0 && !_isBehind && HasWork
            && !(options.HasCompactionSleepInterval && rows >= options.CompactionBatchLimit));

        // The configured pause is meant for a full batch of rows. A run that has scanned fewer, because they were large, pauses
        // for a proportionally shorter time.
        TimeSpan pause = Math.Min((double)rows / options.CompactionBatchLimit, 1) * options.CompactionSleepInterval;
        options.Metrics.CompactionPause.Observe(_pace.End(pause).TotalMilliseconds);
        _explicitPause = (options.HasCompactionSleepInterval ? pause : TimeSpan.Zero, _time.GetTimestamp());
    }
}
