using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Server.Replication;

namespace Quorate.Replication.Applying;

/// <summary>
/// Runs the committer's part of a compaction, the scan of the history, between commits. The scan yields to writes, but they pay
/// for the history that they make: each committed byte owes some scanned bytes, whatever the pauses. Once half of the quota is
/// used, a scan that is slower than that slows the writes down, instead of falling behind until the quota stops them. It belongs
/// to the committer's thread.
/// </summary>
internal sealed class CompactionScanner(Keyspace keyspace, Backend backend, MemberOptions options)
{
    /// <summary>
    /// The bytes that a written byte owes. A scan reads the live rows as well as the obsolete ones, so with rows of similar
    /// sizes it ends before the writes have added a quarter of the database.
    /// </summary>
    private const int ScannedPerWritten = 4;

    /// <summary>The bytes that a row counts besides its own, because finding and deleting it takes about as long.</summary>
    private const int BytesPerRow = 1024;

    /// <summary>The debt of the largest batch. More is forgiven, so that the writes recover soon after a slow disk has.</summary>
    private const long MaxDebt = ScannedPerWritten * (40L << 20);

    /// <summary>The longest time for which the debt ordinarily delays the next commit. Writes hardly notice that.</summary>
    private static readonly TimeSpan s_longestRun = TimeSpan.FromMilliseconds(100);

    /// <summary>The same once half of the quota is used. It is well below the timeout of a write.</summary>
    private static readonly TimeSpan s_longestUrgentRun = TimeSpan.FromSeconds(1);

    private readonly long _quota = Quota.Of(options.QuotaBackendBytes);
    private readonly BackgroundPace _pace = new(keyspace, options.Time) { FreesMemory = true };
    private readonly TimeProvider _time = options.Time;

    /// <summary>The bytes that are still owed. Until the next commit, it is negative if the scan has done more.</summary>
    private long _debt;
    private int _stepsSinceCommit;

    /// <summary>The pause that an explicit --compaction-sleep-interval demands after the last run, and its start.</summary>
    private (TimeSpan Length, long Since) _explicitPause;
    private long _allowance = long.MaxValue;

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

    /// <summary>
    /// The bytes that a batch may hold before callers that write much must wait. While urgent runs have too little time to pay
    /// the debt, it is what the last one has paid for. Any thread may read it.
    /// </summary>
    public long Allowance => keyspace.CanScanCompacted ? Volatile.Read(ref _allowance) : long.MaxValue;

    /// <summary>Records a commit that has added this many rows, with this many bytes in all.</summary>
    public void NoteCommit(long rows, long bytes)
    {
        _debt = keyspace.CanScanCompacted ? Math.Clamp(_debt + (ScannedPerWritten * CostOf(rows, bytes)), 0, MaxDebt) : 0;
        _stepsSinceCommit = 0;
    }

    /// <summary>Makes one step of the scan, and more while a debt remains.</summary>
    /// <param name="stepped">Called after each step, which may have found rows to remove.</param>
    public void Run(Action stepped)
    {
        long began = _time.GetTimestamp(), rows = 0, owed = _debt;
        bool isUrgent = backend.QuotaSize >= _quota / 2, isOver;
        _ = _pace.TryBegin();
        do
        {
            (int read, long bytes) = keyspace.ScanCompactedRows(options.CompactionBatchLimit);
            (rows, _stepsSinceCommit) = (rows + read, _stepsSinceCommit + 1);

            // A step without rows has walked the index instead, which takes about as long as a full one.
            _debt -= read > 0 ? CostOf(read, bytes) : BackgroundPace.BytesPerStep;
            stepped();
            isOver = _time.GetElapsedTime(began) >= (isUrgent ? s_longestUrgentRun : s_longestRun);
        }
        while (_debt > 0 && !isOver && HasWork
            && !(options.HasCompactionSleepInterval && rows >= options.CompactionBatchLimit));

        Volatile.Write(ref _allowance, isUrgent && isOver && _debt > 0 ? (owed - _debt) / ScannedPerWritten : long.MaxValue);

        // The configured pause is meant for a full batch of rows. A run that has scanned fewer, because they were large, pauses
        // for a proportionally shorter time.
        TimeSpan pause = Math.Min((double)rows / options.CompactionBatchLimit, 1) * options.CompactionSleepInterval;
        options.Metrics.CompactionPause.Observe(_pace.End(pause).TotalMilliseconds);
        _explicitPause = (options.HasCompactionSleepInterval ? pause : TimeSpan.Zero, _time.GetTimestamp());
    }

    private static long CostOf(long rows, long bytes) => bytes + (rows * BytesPerRow);
}
