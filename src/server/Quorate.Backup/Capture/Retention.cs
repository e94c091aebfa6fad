using System.Collections.Concurrent;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Stores;
using Quorate.Storage.Files;

namespace Quorate.Backup.Capture;

/// <summary>Removes the files that are not needed to restore any moment of the recent past.</summary>
/// <remarks>
/// Retention must never remove the only way to restore a state that should be kept. Ages are measured by the steady clock, so
/// neither a wrong host clock nor a backup that stood still can make anything expire early. The last base snapshot of a series,
/// and everything after it, stays until the operator has accepted a later series; otherwise the backup of an accidentally emptied
/// cluster would displace the good one. No base snapshot expires or is deleted before the one that takes its place has been read
/// back intact.
/// </remarks>
/// <param name="keep">How far back every moment must stay restorable; null to keep everything forever.</param>
internal sealed class Retention(IBackupStore store, TimeSpan? keep, BackupClock clock, BackupReporter report) : IAsyncDisposable
{
    /// <summary>
    /// The upper limit in milliseconds of the grace period, for which expired files stay after their <see cref="ExpiryMarker"/>
    /// was written. That period lets a copy or a restore that is running at that moment finish.
    /// </summary>
    private const long LongestGrace = 6 * 3_600_000;

    private const long LongestPause = 600_000;

    private readonly long _keep = (long)(keep?.TotalMilliseconds ?? 0);
    private readonly Lock _starting = new();
    private readonly ConcurrentDictionary<(string History, BaseSnapshotName File), bool> _damaged = [];
    private readonly Dictionary<(string History, BaseSnapshotName File), long> _intactAt = [];
    private Task _running = Task.CompletedTask;
    private long _due;
    private volatile bool _isEnded;

    private long Grace => Math.Min(_keep, LongestGrace);

    /// <summary>
    /// Starts to expire and delete old files in the background, if that is due or the store is full. It does nothing while an
    /// earlier run continues, or if everything is kept forever.
    /// </summary>
    /// <param name="failure">
    /// The error of a failed write to the store, or null. If it says that the store is full, expired files are deleted without a
    /// grace period.
    /// </param>
    public void StartIfDue(Exception? failure = null)
    {
        bool needsRoom = failure is not null && (FileErrors.IsDiskFull(failure) || BucketClient.IsFull(failure));
        long now = clock.Now.Steady;
        lock (_starting)
        {
            if (keep is not null && _running.IsCompleted && (now >= _due || needsRoom))
            {
                _running.GetAwaiter().GetResult();
                _due = now + Math.Min(_keep / 4, LongestPause);
                _running = Task.Run(() => TryApply(needsRoom));
            }
        }
    }

    public bool HasFoundDamaged(string series, BaseSnapshotName file) => _damaged.ContainsKey((series, file));

    /// <summary>
    /// Deletes the expired files whose grace period has passed, and then writes expiry markers for the files that are no longer
    /// needed.
    /// </summary>
    /// <param name="needsRoom">Whether expired files are deleted at once.</param>
    public void Apply(bool needsRoom = false)
    {
        var catalog = BackupCatalog.LoadClaimed(store);
        long now = clock.Now.Steady;
        foreach (BackupSeries series in catalog.All)
        {
            foreach (ExpiryMarker due in series.Expiries
                .Where(expiry => needsRoom || now - expiry.Steady >= Grace).TakeLast(1))
            {
                if (IsSafe(catalog, series, due))
                {
                    Delete(series, due);
                }
                else
                {
                    // The snapshot that should take the place of the expired files is not intact. Delete the marker, which makes
                    // those files part of the backup again.
                    store.Delete($"{series.Name}/{due.Name}");
                }
            }
        }

        foreach (BackupSeries series in catalog.Histories)
        {
            foreach (ExpiryMarker expiry in FindFirstToKeep(catalog, series, now - _keep)
                .Select(first => new ExpiryMarker(first, now))
                .TakeWhile(each => series.Current.Any(each.Covers)).Where(each => IsSafe(catalog, series, each)).Take(1))
            {
                // Read the clock again, because verifying the snapshot may have taken long, and the grace period begins only now.
                BackupTime marked = clock.Now;
                Expire(series, expiry with { Steady = marked.Steady }, marked, needsRoom);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        _isEnded = true;
        await _running.ConfigureAwait(false);
    }

    /// <summary>
    /// Returns the candidates for the first base snapshot to keep, starting with the one that lets most files expire. That is
    /// <c>ExpiryMarker.Nothing</c> if the whole series may go: it ended before <c>limit</c>, a time by the steady clock, and
    /// either an accepted series replaces it, or it never had a base snapshot and is not the newest series. Then come the
    /// snapshots that were saved by <c>limit</c>, newest first.
    /// </summary>
    private static IEnumerable<BaseSnapshotName> FindFirstToKeep(BackupCatalog catalog, BackupSeries series, long limit)
    {
        bool isReplaced = catalog.IsReplaced(series);
        bool mayBeUseless = series.Bases.Count == 0 && series != catalog.Histories[^1];
        if ((isReplaced || mayBeUseless) && series.Segments is [.., var last] && series.TryRead(last.Name, _ => true) is { } end
            && BackupTime.Of(end).Steady < limit && (isReplaced || end.Position?.Base == ""))
        {
            yield return ExpiryMarker.Nothing;
        }

        // Skip a snapshot without a segment number that lies beyond the first numbered segment. Version 0.2.0 took it after a
        // rollback. If it were the first to keep, the numbered segments that expired before it would appear to be lost.
        long numbered = series.Segments.Where(each => !each.IsOld).Select(each => each.Through).FirstOrDefault(long.MaxValue);
        foreach (BaseSnapshotName file in series.Bases.Reverse().Where(file => file.Number > 0 || file.Revision <= numbered))
        {
            if (series.ReadInfo(file) is { } info && Math.Max(BackupTime.Of(info).Steady, info.Base.Saved) <= limit)
            {
                yield return file;
            }
        }
    }

    private void TryApply(bool needsRoom)
    {
        try
        {
            Apply(needsRoom);
        }
        catch (OperationCanceledException) when (_isEnded)
        {
            // The backup is stopping. Its next run continues the work.
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or BackupException)
        {
            // If needsRoom is set, a write that failed on a full store has triggered this attempt, and that failure has been
            // reported already.
            if (!needsRoom)
            {
                report.Failures.With("disk").Add();
                report.Warn("failed to remove old files; trying again later", ("error", error.Message));
            }
        }
    }

    /// <summary>
    /// Whether an expiry is safe: either it removes no base snapshot, or an intact snapshot remains to take the place of those
    /// that it removes.
    /// </summary>
    private bool IsSafe(BackupCatalog catalog, BackupSeries series, ExpiryMarker expiry)
    {
        if (!series.Files.Keys.Any(name => name.EndsWith(FileNames.SnapshotSuffix, StringComparison.Ordinal)
            && expiry.Covers(name)))
        {
            return true;
        }

        return expiry.First != ExpiryMarker.Nothing ? IsIntact(series, expiry.First) : catalog.Restorable
            .Where(later => later.Number > series.Number && catalog.WhyUnexpected(later) is null && !catalog.IsReplaced(later))
            .Any(later => later.Bases.Reverse().Any(file => IsIntact(later, file)));
    }

    /// <exception cref="OperationCanceledException">The backup is ending.</exception>
    private bool IsIntact(BackupSeries series, BaseSnapshotName file)
    {
        if (HasFoundDamaged(series.Name, file))
        {
            return false;
        }

        // Trust a successful check for one grace period. Without that, a store that refuses deletions, or is full, would cause a
        // download of the snapshot at every attempt.
        if (_intactAt.TryGetValue((series.Name, file), out long last) && clock.Now.Steady - last < Grace)
        {
            return true;
        }

        try
        {
            using var content = new HashCheckingStream(series.Open(file.Name), series.PathOf(file.Name));
            var part = new byte[1 << 16];
            while (!_isEnded)
            {
                if (content.Read(part) == 0)
                {
                    _intactAt[(series.Name, file)] = clock.Now.Steady;
                    return true;
                }
            }

            throw new OperationCanceledException();
        }
        catch (DamagedBackupException error)
        {
            _damaged[(series.Name, file)] = true;
            report.Failures.With("disk").Add();
            report.Warn("a base snapshot is damaged, so the files before it are kept", ("error", error.Message));
            return false;
        }
    }

    private void Expire(BackupSeries series, ExpiryMarker expiry, BackupTime now, bool needsRoom)
    {
        try
        {
            Mark();
        }
        catch (IOException) when (needsRoom)
        {
            // The store is too full even for the marker, so delete the expired files first.
            Delete(series, expiry);
            Mark();
        }

        void Mark() => RecordFile.Write(store, $"{series.Name}/{expiry.Name}", now, new FileHead(series.Head));
    }

    /// <summary>
    /// Deletes the files that a marker covers. In the order of their names, base snapshots come before segments, so an
    /// interruption never leaves a snapshot without the changes after it.
    /// </summary>
    private void Delete(BackupSeries series, ExpiryMarker expiry)
    {
        string[] names = [.. series.Files.Keys.Where(expiry.Covers).Order(StringComparer.Ordinal)];
        foreach (string name in names.TakeWhile(_ => !_isEnded))
        {
            store.Delete($"{series.Name}/{name}");
        }

        if (names.Length > 0 && !_isEnded)
        {
            report.Info("removed old backup", ("path", series.Path), ("files", names.Length));
        }
    }
}
