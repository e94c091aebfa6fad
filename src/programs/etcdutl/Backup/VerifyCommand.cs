using Quorate.CommandLine;
using Quorate.Etcdutl.Backup.Records;
using Quorate.Protocol.KeyValues;

namespace Quorate.Etcdutl.Backup;

/// <summary>backup verify: reads every byte of a backup, and looks whether every revision is there.</summary>
internal static class VerifyCommand
{
    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("backup verify requires exactly one argument, the folder of the backup");
        }

        using var folder = BackupFolder.Open(context.Arguments[0]);
        var faults = new List<string>();
        if (File.ReadAllText($"{folder.Path}/{BackupFolder.Marker}") != BackupFolder.MarkerText)
        {
            faults.Add($"{folder.Path}/{BackupFolder.Marker} is damaged; nothing else depends on it");
        }

        BackupHistory? before = null;
        foreach (BackupHistory history in folder.Load())
        {
            int known = faults.Count;
            faults.AddRange(Check(history));
            Console.Out.WriteLine($"{history.Name}: revisions {(history.Bases.Count > 0 ? history.Bases[0] : history.Segments[0].After)} to {history.End} "
                + $"of the cluster {history.ClusterId:x}, {history.Bases.Count} base {(history.Bases.Count == 1 ? "snapshot" : "snapshots")}, "
                + $"{history.Segments.Count} {(history.Segments.Count == 1 ? "segment" : "segments")}: {(faults.Count == known ? "whole" : "damaged")}");
            if (before is not null && GapBetween(before, history) is { } gap)
            {
                Console.Out.WriteLine(gap);
            }

            before = history.Bases.Count > 0 ? history : before;
        }

        if (before is null)
        {
            faults.Add("there is no base snapshot yet, so nothing can be restored");
        }

        return faults.Count == 0 ? ExitCodes.Success
            : throw new CommandException(ExitCodes.Error, $"{faults.Count} {(faults.Count == 1 ? "fault" : "faults")} in {folder.Path}:\n{string.Join('\n', faults)}");
    }

    /// <summary>What two histories leave open between them: the cluster had compacted it, or was another one.</summary>
    private static string? GapBetween(BackupHistory before, BackupHistory history) =>
        history.Bases.Count == 0 ? null
            : history.ClusterId != before.ClusterId || history.Bases[0] <= before.End
            ? $"gap: {history.Name} is not the continuation of {before.Name}, but of another cluster or of an older state"
            : $"gap: from revision {before.End + 1} on nothing can be restored before {history.Bases[0]}, since the cluster had compacted it";

    private static IEnumerable<string> Check(BackupHistory history)
    {
        foreach (string path in history.Superseded)
        {
            if (FaultOf(() => RecordReader.CheckHash(path)) is { } fault)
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

            if (FaultOf(() => Check(history, segment)) is { } fault)
            {
                yield return fault;
            }

            at = segment.Through;
        }

        foreach (long revision in history.Bases)
        {
            if (FaultOf(() => CheckBase(history, revision)) is { } fault)
            {
                yield return fault;
            }
        }
    }

    private static string? FaultOf(Action check)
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

    private static void Check(BackupHistory history, BackupHistory.Segment listed)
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
        if (SnapshotDownload.Check(path) is var found && found != revision)
        {
            throw new DamagedBackupException(path, $"it has revision {found}");
        }

        if (history.ReadInfo(revision) is null)
        {
            throw new DamagedBackupException(history.PathOfInfo(revision), "what was changed in users and roles after it cannot be told");
        }

        if (history.Segments.Count > 0 && revision < history.Segments[0].After)
        {
            throw new DamagedBackupException(history.Path, $"gap: revisions {revision + 1} to {history.Segments[0].After} are missing");
        }
    }
}
