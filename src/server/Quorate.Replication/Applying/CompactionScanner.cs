using Quorate.Mvcc;
using Quorate.Mvcc.Backing;

namespace Quorate.Replication.Applying;

/// <summary>
/// Runs the committer's part of a compaction, the scan of the history, between commits. The scan yields to writes, but they pay
/// for the history that they make: each committed byte owes some scanned bytes, whatever the pauses. It belongs to the
/// committer's thread.
/// </summary>
/// <remarks>
/// A scan may have to read the whole database before it frees anything, and must end before the writes have used the room that is
/// left in the quota and on the disk. So it needs to read unread / room bytes for each written one. It aims at more, in
/// one short run after each commit. Only if it falls behind the need itself does it delay commits, and then slow the writes down.
/// </remarks>
internal sealed class CompactionScanner(Keyspace keyspace, Backend backend, MemberOptions options)
{
    /// <summary>
    /// The bytes that the scan aims to read for each written one, so that it ends before the database has grown by a sixteenth.
    /// It also limits the need, or the last bytes of room would stop the deletions that could make more.
    /// </summary>
    private const int Aim = 16;

    /// <summary>The largest batch. Debt for more is forgiven, so that the writes recover soon after a slow disk has.</summary>
    private const long MaxUnpaidBytes = 40L << 20;

    /// <summary>The longest time for which the aim delays the next commit. Writes hardly notice that.</summary>
    private static readonly TimeSpan s_longestRun = TimeSpan.FromMilliseconds(100);

    /// <summary>The same for the need. It is well below the timeout of a write.</summary>
    private static readonly TimeSpan s_longestUrgentRun = TimeSpan.FromSeconds(1);

    private readonly long _quota = Quota.Of(options.QuotaBackendBytes);
    private readonly BackgroundPace _pace = new(keyspace, options.Time) { FreesMemory = true };
    private readonly TimeProvider _time = options.Time;

    /// <summary>The bytes that the aim still demands. Until the next commit, it is negative if the scan has done more.</summary>
    private long _debt;

    /// <summary>The same for the need, and so a part of <see cref="_debt"/>.</summary>
    private long _urgentDebt;
    private int _stepsSinceCommit;

    /// <summary>
    /// The size of the database when the scan began, which is all that it reads, and a quarter of the room then. That is kept for
    /// the writes in flight, and for the time until the removals are committed.
    /// </summary>
    private (long Size, long Reserve) _start;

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
    /// The bytes that a batch may hold before callers that write much must wait. While runs have too little time or disk space
    /// to pay the urgent debt, it is what the last one has paid for. Any thread may read it.
    /// </summary>
    public long Allowance => keyspace.CanScanCompacted ? Volatile.Read(ref _allowance) : long.MaxValue;

    /// <summary>The bytes to scan for each written byte, so that the scan ends before the room does.</summary>
    private double Need =>
        Math.Min((double)Math.Max(_start.Size - keyspace.ScannedBytes, 1) / Math.Max(Room - _start.Reserve, 1), Aim);

    private long Room => Math.Min(_quota - backend.QuotaSize, options.Disk?.Spare ?? long.MaxValue);

    /// <summary>Records a commit that has added rows of this many bytes.</summary>
    public void NoteCommit(long bytes)
    {
        NoteStart();
        (_debt, _urgentDebt) = keyspace.CanScanCompacted ? (Owe(_debt, Aim), Owe(_urgentDebt, Need)) : (0, 0);
        _stepsSinceCommit = 0;

        long Owe(long debt, double price) => (long)Math.Clamp(debt + (price * bytes), 0, price * MaxUnpaidBytes);
    }

    /// <summary>Makes one step of the scan, and more while a debt remains.</summary>
    /// <param name="stepped">Called after each step, which may have found rows to remove.</param>
    public void Run(Action stepped)
    {
        long began = _time.GetTimestamp(), rows = 0, owed = _debt;
        bool isOver;
        NoteStart();
        _ = _pace.TryBegin();
        do
        {
            (int read, long bytes) = keyspace.ScanCompactedRows(options.CompactionBatchLimit);
            (rows, _stepsSinceCommit) = (rows + read, _stepsSinceCommit + 1);

            // A step without rows has walked the index instead, which takes about as long as a full one.
            long paid = read > 0 ? bytes : BackgroundPace.BytesPerStep;
            (_debt, _urgentDebt) = (_debt - paid, _urgentDebt - paid);
            stepped();
            isOver = _time.GetElapsedTime(began) >= (_urgentDebt > 0 ? s_longestUrgentRun : s_longestRun);
        }
        while (_debt > 0 && !isOver && HasWork
            && !(options.HasCompactionSleepInterval && rows >= options.CompactionBatchLimit));

        bool isBehind = _urgentDebt > 0 && (isOver || !HasWork);
        Volatile.Write(ref _allowance, isBehind ? (long)((owed - _debt) / Need) : long.MaxValue);

        // What a run had no time to pay of the aim is forgiven, or a trickle of writes would give a slow disk to the scan alone.
        _debt = isOver ? Math.Min(_debt, Math.Max(_urgentDebt, 0)) : _debt;

        // The configured pause is meant for a full batch of rows. A run that has scanned fewer, because they were large, pauses
        // for a proportionally shorter time.
        TimeSpan pause = Math.Min((double)rows / options.CompactionBatchLimit, 1) * options.CompactionSleepInterval;
        options.Metrics.CompactionPause.Observe(_pace.End(pause).TotalMilliseconds);
        _explicitPause = (options.HasCompactionSleepInterval ? pause : TimeSpan.Zero, _time.GetTimestamp());
    }

    private void NoteStart() => _start = keyspace.ScannedBytes == 0 ? (backend.QuotaSize, Math.Max(Room, 0) / 4) : _start;
}
