using System.Globalization;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.CommandLine;

namespace Quorate.Backup.Restore;

/// <summary>A revision that can be restored.</summary>
/// <param name="Revision">The restored store has all changes up to this revision.</param>
/// <param name="Time">When the backup received that revision; null if it came as part of a base snapshot.</param>
/// <param name="Note">A remark to print for the user; null if there is none.</param>
internal sealed record RestorePoint(BackupHistory History, long Revision, DateTimeOffset? Time, string? Note)
{
    /// <summary>Finds a revision, or the last one.</summary>
    /// <param name="revision">0 for the last one.</param>
    /// <exception cref="BackupException">It is not in the backup.</exception>
    public static RestorePoint Find(IReadOnlyList<BackupHistory> histories, long revision)
    {
        BackupHistory[] all = [.. histories.Where(history => history.Bases.Count > 0).Reverse()];
        BackupHistory[] having = [.. all.Where(history => revision == 0
            || (history.Bases[0] <= revision && revision <= history.End))];
        if (having.Length == 0)
        {
            string ranges = string.Join(" and ", all.Reverse().Select(history => $"{history.Bases[0]} to {history.End}"));
            throw new BackupException(all.Length == 0
                ? "the backup has no base snapshot yet"
                : $"revision {revision} is not in the backup, which has {ranges}");
        }

        string? note = revision > 0 && having.Length > 1
            ? $"An older part of the backup, {having[1].Name}, has another revision {revision}: it can be restored with --time."
            : null;
        revision = revision == 0 ? having[0].End : revision;
        return new RestorePoint(having[0], revision, TimeOf(having[0], revision), note);
    }

    /// <summary>Finds the state that the backup had seen by a time.</summary>
    /// <exception cref="BackupException">It is not in the backup.</exception>
    public static RestorePoint Find(IReadOnlyList<BackupHistory> histories, DateTimeOffset time)
    {
        long limit = time.ToUnixTimeMilliseconds();
        for (int index = histories.Count - 1; index >= 0; index--)
        {
            BackupHistory history = histories[index];
            if (history.MissingEnd is not null && LastBaseAfterSegments(history, limit) is > 0 and long alone)
            {
                return new RestorePoint(history, alone, null, null);
            }

            int place = history.Segments.Count - 1;
            while (place >= 0 && RecordReader.ReadHead(history.PathOf(history.Segments[place])).Time > limit)
            {
                place--;
            }

            if (place >= 0)
            {
                return Find(histories, index, place, time);
            }
        }

        throw new BackupException($"the backup begins after {Text(time)}");
    }

    /// <summary>A time in UTC, as the commands print it and take it.</summary>
    public static string Text(DateTimeOffset time) => time.UtcDateTime
        .ToString("yyyy-MM-ddTHH:mm:ss.fffZ", CultureInfo.InvariantCulture).Replace(".000", "", StringComparison.Ordinal);

    /// <summary>The same for a time of a record, in milliseconds since 1970.</summary>
    public static string Text(long time) => Text(DateTimeOffset.FromUnixTimeMilliseconds(time));

    /// <exception cref="BackupException">The text is no time, or has no time zone.</exception>
    public static DateTimeOffset ParseTime(string text)
    {
        if (!DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out DateTimeOffset time)
            || !DateTime.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.RoundtripKind, out DateTime plain))
        {
            throw BackupException.InvalidArgument($"--time must be a time such as 2026-12-23T10:00Z, not {GoText.Quote(text)}");
        }

        return plain.Kind != DateTimeKind.Unspecified
            ? time
            : throw BackupException.InvalidArgument($"--time {text} says no zone: add Z for UTC, or an offset such as +02:00");
    }

    /// <param name="index">The history.</param>
    /// <param name="place">Its last segment that was begun by then.</param>
    private static RestorePoint Find(IReadOnlyList<BackupHistory> histories, int index, int place, DateTimeOffset time)
    {
        BackupHistory history = histories[index];
        long limit = time.ToUnixTimeMilliseconds();
        long revision = history.Segments[place].After;
        long seen = RecordReader.ReadHead(history.PathOf(history.Segments[place])).Time;
        string? note = null;
        Record? next = null;
        foreach (BackupHistory.Segment segment in history.Segments.Skip(place))
        {
            foreach (Record record in history.Read(segment).Records.Where(record => record.Head is null))
            {
                if (record.Time <= limit)
                {
                    (revision, seen) = (record.Changes?.Events[^1].Kv.ModRevision ?? revision, record.Time);
                }
                else if (record.Changes is not null || record.Followed is not null)
                {
                    next = record;
                    break;
                }
            }

            if (next is not null)
            {
                break;
            }
        }

        if (next is null && index == histories.Count - 1)
        {
            throw new BackupException($"the cluster was followed until {Text(seen)}, "
                + $"revision {history.End}: leave --time away to restore that");
        }

        if (next is null)
        {
            note = $"The changes after {Text(seen)} are not in the backup, which begins anew later.";
        }
        else if (next.Changes is { NotBefore: > 0 } late)
        {
            note = $"The backup was interrupted from {Text(late.NotBefore)} to "
                + $"{Text(next.Time)}: what was changed in that time counts as later. "
                + $"Its revisions, from {revision + 1} on, can be restored with --revision.";
        }

        if (history.Bases.Count > 0 && history.Bases[0] <= revision)
        {
            return new RestorePoint(history, revision, DateTimeOffset.FromUnixTimeMilliseconds(seen), note);
        }

        throw new BackupException($"{Text(time)} is revision {revision}, and this part of the backup "
            + (history.Bases.Count > 0 ? $"can be restored from revision {history.Bases[0]} on" : "has no base snapshot yet"));
    }

    /// <summary>The newest base that was taken by a time and is later than all segments; 0 if there is none.</summary>
    private static long LastBaseAfterSegments(BackupHistory history, long limit) => history.Bases.LastOrDefault(revision =>
        history.Segments.All(segment => segment.Through < revision) && history.ReadInfo(revision)?.Time <= limit);

    private static DateTimeOffset? TimeOf(BackupHistory history, long revision)
    {
        foreach (BackupHistory.Segment segment in history.Segments.Where(segment =>
            segment.After < revision && revision <= segment.Through))
        {
            foreach (Record record in history.Read(segment).Records)
            {
                if (record.Changes is { } changes && changes.Events[^1].Kv.ModRevision >= revision)
                {
                    return DateTimeOffset.FromUnixTimeMilliseconds(record.Time);
                }
            }
        }

        return null;
    }
}
