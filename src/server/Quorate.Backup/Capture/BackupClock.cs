using Quorate.Backup.Archive;

namespace Quorate.Backup.Capture;

/// <summary>
/// Gives the time by the host's clock and by the backup's steady clock. The steady clock is monotonic, and continues from the
/// last time that the backup has recorded. In a new backup it starts at the host's time.
/// </summary>
internal sealed class BackupClock(TimeProvider time, BackupCatalog catalog)
{
    private const long LongestReading = 100;

    private readonly long _first = LastSteady(catalog) + 1 ?? Math.Max(time.GetUtcNow().ToUnixTimeMilliseconds(), 1);
    private readonly long _started = time.GetTimestamp();

    public BackupTime Now
    {
        get
        {
            // If the process is paused between reading the two clocks, the host's clock would seem to have been set. So read both
            // again if the first attempt took LongestReading milliseconds or more.
            long before = Steady;
            var now = new BackupTime(time.GetUtcNow().ToUnixTimeMilliseconds(), Steady);
            return now.Steady - before < LongestReading ? now : new BackupTime(time.GetUtcNow().ToUnixTimeMilliseconds(), Steady);
        }
    }

    private long Steady => _first + (long)time.GetElapsedTime(_started).TotalMilliseconds;

    /// <summary>Returns the steady time of the last record in the newest intact file; null if there is no such file.</summary>
    private static long? LastSteady(BackupCatalog catalog) => catalog.Histories.Reverse()
        .SelectMany(history => history.Segments.Select(segment => segment.Name).Reverse()
            .Concat(history.Bases.Select(file => file.InfoName).Reverse()).Select(name => history.TryRead(name, _ => true)))
        .FirstOrDefault(record => record is not null) is { } last ? BackupTime.Of(last).Steady : null;
}
