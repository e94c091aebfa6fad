using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.CommandLine;

namespace Quorate.Backup.Restore;

/// <summary>
/// Finds the state that a cluster had at a given time. The time is that of the backup host's clock, which may have been set
/// forwards or backwards while the backup ran.
/// </summary>
internal static class PointInTimeSearch
{
    /// <param name="time">The time to restore, in milliseconds since 1970.</param>
    /// <exception cref="BackupException">The backup does not have that time, or has it several times.</exception>
    public static RestorePoint Find(BackupCatalog catalog, IReadOnlyList<BackupSeries> histories, long time)
    {
        var covering = new List<(BackupSeries History, int Index)>();
        var gaps = new List<(BackupSeries History, int Index)>();
        (BackupSeries History, int Index)? before = null;
        foreach (BackupSeries series in histories)
        {
            long[] starts = [.. series.Segments.Select(segment => StartOf(series, segment))];
            for (int index = 0; index < starts.Length; index++)
            {
                Segment segment = series.Segments[index];
                bool isLast = index + 1 == starts.Length;
                if (starts[index] <= time && time <= segment.To && (isLast || starts[index + 1] != time))
                {
                    covering.Add((series, index));
                }
                else if (starts[index] <= time
                    && (isLast || time < starts[index + 1] || (segment.IsOld && starts[index + 1] < starts[index])))
                {
                    before = (series, index);
                    if (!isLast && !segment.IsOld)
                    {
                        gaps.Add((series, index));
                    }
                }
            }
        }

        // If no segment covers the time, it may fall into a pause between two runs of the backup, which shows as a gap between
        // two segments of one series. That series covers the pause, even if a later series seems to end earlier because the clock
        // was set back.
        if (covering.Count == 0)
        {
            covering = gaps.FindAll(gap => IsPause(gap.History.Segments, gap.Index));
        }

        if (covering.Count == 0 && histories.Where(each => each.Number >= (before?.History.Number ?? 0))
            .Select(each => FindBaseWithoutSegments(each, time)).LastOrDefault(point => point is not null) is { } alone)
        {
            return alone;
        }

        if (covering.Count == 0)
        {
            // A gap that is no pause was caused by a wrong clock. It is unknown whether the clock was wrong before or after it,
            // so a time in such a gap cannot be resolved. Without a gap, search from the last segment that began by that time.
            return gaps.Count == 0 && before is var (series, index) ? Resolve(series, index, time)
                : throw new BackupException($"the backup has no data for {TimeText.Text(time)}"
                    + (before is null ? "" : ". It did not run then, or the clock of its host was wrong: use --revision")
                    + $". It has:\n{catalog.Describe(histories)}");
        }

        if (covering is [var only])
        {
            return Resolve(only.History, only.Index, time);
        }

        // List each choice only once. Two matching states may have the same revision, and differ only in their users.
        throw new BackupException($"the clock of the backup's host was set back, and showed {TimeText.Text(time)} more than "
            + "once. Choose one of:" + string.Concat(covering.Select(place => Scan(place.History, place.Index, time))
                .Select(point => $"\n  --history {point.History.Name} --revision {point.Revision}").Distinct()));
    }

    /// <summary>
    /// Returns the restore point of the newest base snapshot that was taken by the given time and has a later revision than all
    /// segments of the series, which happens if the last segments are lost. Returns null if there is no such snapshot.
    /// </summary>
    private static RestorePoint? FindBaseWithoutSegments(BackupSeries series, long time) => series.Bases
        .Where(file => series.Segments.All(segment => segment.Through < file.Revision) && series.ReadInfo(file)?.Time <= time)
        .Select(file => new RestorePoint(series, file.Revision, 0, []) { IsUncertain = true }).LastOrDefault();

    /// <summary>
    /// Whether the time between a segment and the next is a real pause of the backup. If another segment overlaps that period,
    /// the clock was wrong instead.
    /// </summary>
    private static bool IsPause(IReadOnlyList<Segment> segments, int index) =>
        segments.Take(index).All(earlier => earlier.To <= segments[index].To || earlier.From >= segments[index + 1].From)
        && segments.Skip(index + 2).All(later => later.From >= segments[index + 1].From || later.To <= segments[index].To);

    /// <summary>
    /// Returns the time at which a segment begins. The old format has that time only in the first record, and not in the name. If
    /// that record is damaged, the result is the maximum value, which matches no time.
    /// </summary>
    private static long StartOf(BackupSeries series, Segment segment)
    {
        try
        {
            return segment.IsOld ? series.Read(segment.Name).FirstOrDefault()?.Time ?? long.MaxValue : segment.From;
        }
        catch (DamagedBackupException)
        {
            return long.MaxValue;
        }
    }

    private static RestorePoint Resolve(BackupSeries series, int index, long time)
    {
        RestorePoint point = Scan(series, index, time);
        BaseSnapshotName first = series.Bases[0];
        if (point.Revision >= first.Revision)
        {
            return point;
        }

        // The first snapshot may be ahead of the changes that the watch had delivered by that time. It can be used if it was
        // taken by then. Compare by the steady clock, because the host's clock may have been set in between.
        bool wasTaken = series.ReadInfo(first) is { } info && BackupTime.Of(info).Steady <= point.Steady;
        return wasTaken ? point with { Revision = first.Revision } : throw new BackupException(
            $"{TimeText.Text(time)} is revision {point.Revision}, and {series.Name} can be restored "
            + $"from revision {first.Revision} on");
    }

    /// <summary>
    /// Finds the restore point for a time, starting with a segment that began at or before that time. It reads on until a later
    /// change or a recorded position proves that no change up to that time is missing.
    /// </summary>
    private static RestorePoint Scan(BackupSeries series, int index, long time)
    {
        Segment start = series.Segments[index];
        var point = new RestorePoint(series, start.After, 0, []);
        long complete = 0;
        Segment? previous = null;
        foreach ((Segment segment, IEnumerable<Record> records) in series.Read([.. series.Segments.Skip(index)]))
        {
            if (previous is { } last && (segment.After > last.Through || (!last.IsOld && segment.Number > last.Number + 1)))
            {
                throw new DamagedBackupException(series.Path, $"the segments after {last.Name} are missing");
            }

            RestorePoint? found = null;
            foreach (Record record in records)
            {
                long revision = record.Changes?.Events[^1].Kv.ModRevision ?? 0;
                if (segment == start && record.Time <= time)
                {
                    BackupTime stamp = BackupTime.Of(record);
                    long steady = stamp.Steady + time - stamp.Wall;
                    point = point with { Revision = Math.Max(point.Revision, revision), Steady = steady };
                }
                else
                {
                    // If this record is the header of a later segment, keep the point's steady time from passing it. The steady
                    // clock stands still between two runs, so without this limit a reading of users at the start of the later run
                    // could count as made before the point.
                    long limit = BackupTime.Of(record).Steady - (record.Time > time ? 1 : 0);
                    if (record.Head is not null)
                    {
                        point = point with { Steady = Math.Min(point.Steady, limit) };
                    }

                    found ??= revision > point.Revision ? WithNextChange(point, record, time) : null;
                }

                complete = record.Position?.CompleteUntil ?? (segment.IsOld ? record.Time : complete);
                found ??= complete >= time && record.Time >= time && (record.Position is not null || record.Followed is not null)
                    ? point : null;
            }

            if (found is not null)
            {
                return found;
            }

            previous = segment;
        }

        return complete >= time ? point : throw new BackupException($"{series.Name} has all changes only until "
            + $"{TimeText.Text(complete)}. Its last state, revision {series.End}, is restored by "
            + $"--history {series.Name} without --time");
    }

    private static RestorePoint WithNextChange(RestorePoint point, Record next, long time) =>
        next.Changes.NotBefore is > 0 and long notBefore && (notBefore < time || next.Time < time)
            ? point with
            {
                IsUncertain = true,
                Notes = [$"The backup was interrupted or behind from {TimeText.Text(notBefore)} to {TimeText.Text(next.Time)}: "
                    + $"what was changed in that time counts as later. Its revisions, from {point.Revision + 1} on, "
                    + "can be restored with --revision."],
            }
            : point;
}
