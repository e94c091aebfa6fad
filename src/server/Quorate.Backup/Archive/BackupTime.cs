using Quorate.Backup.Archive.Records;

namespace Quorate.Backup.Archive;

/// <summary>A moment by two clocks, in milliseconds.</summary>
/// <param name="Wall">
/// The host's clock, since 1970. Operators specify times by it, but it may be wrong, and may be set at any time.
/// </param>
/// <param name="Steady">
/// The backup's own clock. It advances only while the backup runs, so it never shows more time than has really passed.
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
