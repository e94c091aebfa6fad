using Quorate.Backup.Archive;
using Quorate.CommandLine;

namespace Quorate.Etcdutl.Commands;

/// <summary>backup verify: reads every byte of a backup, and looks whether every revision is there.</summary>
internal static class BackupVerifyCommand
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
            string[] damage = [.. HistoryCheck.FindDamage(history)];
            faults.AddRange(damage);
            long first = history.Bases.Count > 0 ? history.Bases[0] : history.Segments[0].After;
            Console.Out.WriteLine($"{history.Name}: revisions {first} to {history.End} of the cluster {history.ClusterId:x}, "
                + $"{Count(history.Bases.Count, "base snapshot")}, {Count(history.Segments.Count, "segment")}: "
                + (damage.Length == 0 ? "whole" : "damaged"));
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

        if (faults.Count > 0)
        {
            throw new CommandException(ExitCodes.Error,
                $"{Count(faults.Count, "fault")} in {folder.Path}:\n{string.Join('\n', faults)}");
        }

        return ExitCodes.Success;
    }

    private static string Count(int count, string noun) => count == 1 ? $"1 {noun}" : $"{count} {noun}s";

    /// <summary>Describes what is missing between two histories: the cluster had compacted it, or was another one.</summary>
    private static string? GapBetween(BackupHistory before, BackupHistory history)
    {
        if (history.Bases.Count == 0)
        {
            return null;
        }

        return history.ClusterId != before.ClusterId || history.Bases[0] <= before.End
            ? $"gap: {history.Name} is not the continuation of {before.Name}, but of another cluster or of an older state"
            : $"gap: from revision {before.End + 1} on nothing can be restored before {history.Bases[0]}, "
                + "since the cluster had compacted it";
    }
}
