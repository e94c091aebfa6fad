using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Undo;

/// <summary>Reads past changes from the segments of a backup.</summary>
internal static class BackupChangeReader
{
    /// <summary>
    /// Returns the changes of all keys from revision <c>first</c> to revision <c>last</c>, both inclusive, with the times when
    /// the backup received them.
    /// </summary>
    /// <param name="since">
    /// Milliseconds since 1970. Reading skips the leading segments that end before that time, as far as their names tell; names
    /// of the old format contain no times.
    /// </param>
    /// <exception cref="DamagedBackupException">A segment is damaged, or missing between two others.</exception>
    public static IEnumerable<(Event Change, long Time)> Read(BackupSeries history, long first, long last, long since)
    {
        long reached = 0;
        foreach ((Segment segment, IEnumerable<Record> records) in history.Read([.. history.Segments
            .SkipWhile(segment => segment.Through < first || (!segment.IsOld && segment.To < since))
            .Where(segment => segment.After < segment.Through && segment.After < last)]))
        {
            if (reached > 0 && segment.After > reached)
            {
                throw new DamagedBackupException(history.Path, $"revisions {reached + 1} to {segment.After} are missing");
            }

            // Segments may overlap, so skip the revisions that an earlier one has already returned.
            long start = Math.Max(first, reached + 1);
            foreach (Record record in records.Where(record => record.Changes is not null))
            {
                foreach (Event change in record.Changes.Events.Where(change =>
                    change.Kv.ModRevision >= start && change.Kv.ModRevision <= last))
                {
                    yield return (change, record.Time);
                }
            }

            reached = Math.Max(reached, segment.Through);
        }
    }
}
