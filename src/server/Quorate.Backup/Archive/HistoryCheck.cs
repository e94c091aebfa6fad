using Quorate.Backup.Archive.Records;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Archive;

/// <summary>Reads every byte of a history, and checks that no revision is missing.</summary>
internal static class HistoryCheck
{
    /// <summary>Returns a message for each damaged file and each gap.</summary>
    public static IEnumerable<string> FindDamage(BackupHistory history)
    {
        foreach (string path in history.Superseded)
        {
            if (GetError(() => RecordReader.CheckHash(path)) is { } fault)
            {
                yield return fault;
            }
        }

        if (history.MissingEnd is { } missing)
        {
            yield return $"{history.Path}: {missing}";
        }

        long at = history.Segments.Count > 0 ? history.Segments[0].After : 0;
        foreach (BackupHistory.Segment segment in history.Segments)
        {
            if (segment.After != at)
            {
                yield return $"{history.Path}: gap: revisions {at + 1} to {segment.After} are missing";
            }

            if (GetError(() => CheckSegment(history, segment)) is { } fault)
            {
                yield return fault;
            }

            at = segment.Through;
        }

        foreach (long revision in history.Bases)
        {
            if (GetError(() => CheckBase(history, revision)) is { } fault)
            {
                yield return fault;
            }
        }
    }

    private static string? GetError(Action check)
    {
        try
        {
            check();
            return null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return error.Message;
        }
    }

    private static void CheckSegment(BackupHistory history, BackupHistory.Segment listed)
    {
        (BackupHistory.Segment segment, IEnumerable<Record> records) = history.Read(listed);
        string path = history.PathOf(segment);
        long revision = segment.After;
        foreach (Record record in records)
        {
            if (record.Head is { } head && (head.ClusterId != history.ClusterId || head.After != segment.After))
            {
                throw new DamagedBackupException(path, $"it is of the cluster {head.ClusterId:x}, after revision {head.After}");
            }

            foreach (Event change in record.Changes?.Events ?? [])
            {
                long next = change.Kv.ModRevision;
                revision = next == revision + 1 || (next == revision && revision > segment.After) ? next
                    : throw new DamagedBackupException(path, $"revision {next} follows {revision}");
            }
        }

        if (revision != segment.Through)
        {
            throw new DamagedBackupException(path, $"its last revision is {revision}");
        }
    }

    private static void CheckBase(BackupHistory history, long revision)
    {
        string path = history.PathOfBase(revision);
        if (BaseSnapshotCheck.Run(path) is var found && found != revision)
        {
            throw new DamagedBackupException(path, $"it has revision {found}");
        }

        if (history.ReadInfo(revision) is null)
        {
            throw new DamagedBackupException(history.PathOfInfo(revision),
                "what was changed in users and roles after it cannot be told");
        }

        if (history.Segments.Count > 0 && revision < history.Segments[0].After)
        {
            throw new DamagedBackupException(history.Path,
                $"gap: revisions {revision + 1} to {history.Segments[0].After} are missing");
        }
    }
}
