using Quorate.Mvcc;
using Quorate.Mvcc.Backing;

namespace Quorate.Replication.Applying;

/// <summary>
/// Runs the committer's part of a compaction, the scan of the history, between commits. The scan yields to writes, but they pay
/// for the history that they make: each committed byte owes some scanned bytes, whatever the pauses. If the room in the quota or
/// on the disk demands more, as <see cref="CompactionBrake"/> judges, the scan stops pausing, and then delays commits. It belongs
/// to the committer's thread, except for <see cref="UpdateBrake"/>.
/// </summary>
internal sealed class CompactionScanner(Keyspace keyspace, Backend backend, MemberOptions options)
{
    /// <summary>
    /// The bytes that the scan aims to read for each written one, so that it ends before the database has grown by a sixteenth.
    /// </summary>
    private const int Aim = 16;

    /// <summary>The longest time for which a run normally delays the next commit. Writes hardly notice that.</summary>
    private static readonly TimeSpan s_longestRun = TimeSpan.FromMilliseconds(100);

    /// <summary>The same while the scan is behind the writes. It is well below the timeout of a write.</summary>
    private static readonly TimeSpan s_longestUrgentRun = TimeSpan.FromSeconds(1);

    private readonly long _quota = Quota.Of(options.QuotaBackendBytes);
    private readonly BackgroundPace _pace = new(keyspace, options.Time) { FreesMemory = true };
    private readonly TimeProvider _time = options.Time;
    private readonly Lock _brakeLock = new();

    /// <summary>The brake, and the compaction to which it belongs. The reference is weak, because that has an index.</summary>
    private readonly WeakReference<CompactionScan?> _braked = new(null);
    private CompactionBrake _brake;

    /// <summary>The bytes that the aim still demands. Until the next commit, it is negative if the scan has done more.</summary>
    private long _debt;
    private int _stepsSinceCommit;

    /// <summary>The pause that an explicit --compaction-sleep-interval demands after the last run, and its start.</summary>
    private (TimeSpan Length, long Since) _explicitPause;

    /// <summary>
    /// Whether the scan may continue. A commit needs free space for copies of all pages from which rows were removed. So once the
    /// disk has less room than four times what the steps since the last commit may have scanned, the scan pauses until their
    /// removals are committed.
    /// </summary>
    public bool HasWork => keyspace.CanScanCompacted
        && (_stepsSinceCommit * 4L * BackgroundPace.BytesPerStep <= (options.Disk?.Spare ?? long.MaxValue)
            || (backend.PendingOperations == 0 && !keyspace.CanRemoveCompacted));

    /// <summary>
    /// The time until the next run; zero or less if it is due. Even an explicit pause ends before writes would wait for it.
    /// </summary>
    public TimeSpan DueIn => UpdateBrake() switch
    {
        { IsBehind: true } => TimeSpan.Zero,
        var brake when MustHurry(brake) => _explicitPause.Length - _time.GetElapsedTime(_explicitPause.Since),
        _ => _pace.DueIn,
    };

    /// <summary>Returns the brake for the present progress and room; null if no compaction runs. It is thread-safe.</summary>
    public CompactionBrake? UpdateBrake()
    {
        if (!keyspace.IsCompacting)
        {
            return null;
        }

        lock (_brakeLock)
        {
            if (keyspace.RunningCompaction is not { } scan)
            {
                return null;
            }

            // Read the uncommitted bytes before the size, so that a commit in between counts twice rather than not at all.
            long written = backend.WrittenBytes, uncommitted = backend.UncommittedBytes;
            long room = Math.Min(_quota - backend.QuotaSize, options.Disk?.Spare ?? long.MaxValue) - uncommitted;
            if (!_braked.TryGetTarget(out CompactionScan? braked) || braked != scan)
            {
                _braked.SetTarget(scan);
                _brake = new CompactionBrake(written);
            }

            return _brake = _brake.Next(written, room, scan.Progress);
        }
    }

    /// <summary>Records a commit that has added rows of this many bytes.</summary>
    public void NoteCommit(long bytes) =>
        (_debt, _stepsSinceCommit) = (keyspace.CanScanCompacted ? Math.Max(_debt + (Aim * bytes), 0) : 0, 0);

    /// <summary>Makes one step of the scan, and more while a debt remains or the room demands it.</summary>
    /// <param name="stepped">Called after each step, which may have found rows to remove and granted room to writes.</param>
    public void Run(Action stepped)
    {
        long began = _time.GetTimestamp(), rows = 0;
        CompactionBrake? brake = UpdateBrake();
        bool isOver;
        _ = _pace.TryBegin();
        do
        {
            (int read, long bytes) = keyspace.ScanCompactedRows(options.CompactionBatchLimit, brake is { IsPressing: true });
            (rows, _stepsSinceCommit) = (rows + read, _stepsSinceCommit + 1);

            // A step without rows has walked the index instead, which takes about as long as a full one.
            _debt -= read > 0 ? bytes : BackgroundPace.BytesPerStep;
            stepped();
            brake = UpdateBrake();
            isOver = _time.GetElapsedTime(began) >= (brake is { IsBehind: true } ? s_longestUrgentRun : s_longestRun);
        }
        while (MustHurry(brake) && !isOver && HasWork
            && !(options.HasCompactionSleepInterval && rows >= options.CompactionBatchLimit));

        // What a run had no time to pay of the aim is forgiven, or a trickle of writes would give a slow disk to the scan alone.
        _debt = isOver ? Math.Min(_debt, 0) : _debt;

        // The configured pause is meant for a full batch of rows. A run that has scanned fewer, because they were large, pauses
        // for a proportionally shorter time.
        TimeSpan pause = Math.Min((double)rows / options.CompactionBatchLimit, 1) * options.CompactionSleepInterval;
        options.Metrics.CompactionPause.Observe(_pace.End(pause).TotalMilliseconds);
        _explicitPause = (options.HasCompactionSleepInterval ? pause : TimeSpan.Zero, _time.GetTimestamp());
    }

    private bool MustHurry(CompactionBrake? brake) => _debt > 0 || brake is { IsPressing: true } or { IsBehind: true };
}
