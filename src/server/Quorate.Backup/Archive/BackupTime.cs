using Quorate.Backup.Archive.Records;

namespace Quorate.Backup.Archive;

/// <summary>A moment by two clocks, in milliseconds.</summary>
/// <param name="Wall">
/// The time since 1970 by the host's clock. Operators specify times by that clock, but it may be wrong, and may be set at any
/// time.
/// </param>
/// <param name="Steady">
/// The time by the backup's own clock. That clock cannot be set, and advances only while the backup runs, so the difference of
/// two such times does not exceed the time that has really passed.
/// </param>
internal readonly record struct BackupTime(long Wall, long Steady)
{
    /// <summary>
    /// Returns the time of a record. Files of the old format have only the host's time, which then also serves as the steady
    /// time.
    /// </summary>
    public static BackupTime Of(Record record) => new(record.Time, record.Steady == 0 ? record.Time : record.Steady);

    public Reading At(long revision) => new() { Time = Wall, Steady = Steady, Revision = revision };

    /// <summary>Stamps a record with this time by both clocks, and returns the same record.</summary>
    public Record Mark(Record record)
    {
        (record.Time, record.Steady) = (Wall, Steady);
        return record;
    }
}
