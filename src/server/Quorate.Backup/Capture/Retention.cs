using Quorate.Backup.Archive;
using Quorate.Storage.Files;

namespace Quorate.Backup.Capture;

/// <summary>
/// Removes what is not needed to restore any moment since some time. The newest base and all that follows it always stay,
/// whatever the clock says.
/// </summary>
internal static class Retention
{
    private static readonly LocalFileSystem s_files = LocalFileSystem.Instance;

    /// <param name="keep">How far back every moment can be restored; null for without end.</param>
    /// <param name="path">The folder of the backup.</param>
    public static void Apply(TimeSpan? keep, string path, RunReport report)
    {
        if (keep is not { } time)
        {
            return;
        }

        long limit = (DateTimeOffset.UtcNow - time).ToUnixTimeMilliseconds();
        using var folder = BackupFolder.Open(path);
        IReadOnlyList<BackupHistory> histories = folder.Load();
        int newest = histories.Count - 1;
        while (newest > 0 && histories[newest].Bases.Count == 0)
        {
            newest--;
        }

        for (int index = 0; index <= newest; index++)
        {
            BackupHistory history = histories[index];
            if (index < newest && TimeOfEnd(history) < limit)
            {
                s_files.DeleteDirectory(history.Path);
                report.Info("removed old backup", ("path", history.Path));
            }
            else
            {
                RemoveBeginning(history, limit, report);
            }
        }
    }

    /// <summary>Removes bases before the last one that was taken before the limit, and the changes up to that one.</summary>
    private static void RemoveBeginning(BackupHistory history, long limit, RunReport report)
    {
        long first = history.Bases.LastOrDefault(revision => history.ReadInfo(revision) is { } info && info.Time <= limit);
        long[] bases = [.. history.Bases.Where(revision => revision < first)];
        foreach (long revision in bases)
        {
            s_files.Delete(history.PathOfBase(revision));
            s_files.Delete(history.PathOfInfo(revision));
        }

        // The last segment says how far the cluster was followed.
        foreach (BackupHistory.Segment segment in history.Segments.SkipLast(1).Where(segment => segment.Through <= first))
        {
            s_files.Delete(history.PathOf(segment));
        }

        if (bases.Length > 0)
        {
            BackupFiles.SyncNames(history.Path);
            report.Info("removed old backup", ("path", history.Path), ("before-revision", first));
        }
    }

    private static long TimeOfEnd(BackupHistory history)
    {
        if (history.MissingEnd is not null)
        {
            // A base of unknown age stays.
            return history.ReadInfo(history.End)?.Time ?? long.MaxValue;
        }

        try
        {
            return history.ReadEnd().Time.ToUnixTimeMilliseconds();
        }
        catch (DamagedBackupException)
        {
            // Its beginning tells less, and keeps it no longer than needed by more than a segment.
            return RecordReader.ReadHead(history.PathOf(history.Segments[^1])).Time;
        }
    }
}
