using Quorate.Backup;
using Quorate.Backup.Archive;
using Quorate.Backup.Stores;
using Quorate.CommandLine;

namespace Quorate.Etcdutl.Commands;

/// <summary>The command "backup list": shows the revisions and times to which a backup can be restored.</summary>
internal static class BackupListCommand
{
    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("backup list requires exactly one argument, the location of the backup");
        }

        context.CheckFormat();
        using IBackupStore store = BackupStoreFlags.Open(context.Flags, context.Arguments[0]);
        var catalog = BackupCatalog.Load(store);
        if (catalog.Restorable.Count == 0)
        {
            Console.Error.WriteLine("there is no base snapshot yet, so nothing can be restored");
        }

        context.PrintAll([.. catalog.Restorable.Select(history => Describe(catalog, history))]);
        return ExitCodes.Success;
    }

    private static (string Column, string Field, string Json, object Value, string Text)[] Describe(BackupCatalog catalog,
        BackupSeries history)
    {
        BaseSnapshotName start = history.Bases[0];
        string first = history.ReadInfo(start) is { } info ? TimeText.Text(info.Time) : "";
        string last = TimeOfEnd(history), cluster = history.Head.ClusterId.ToString("x");
        long size = history.Files.Values.Sum();
        string state = (catalog.WhyUnexpected(history), history == catalog.Restorable[^1]) switch
        {
            (not null, _) => "unexpected",
            (_, true) => "newest",
            _ => catalog.IsReplaced(history) ? "replaced" : "kept",
        };
        return
        [
            ("name", "Name", "name", history.Name, history.Name),
            ("cluster", "Cluster", "clusterId", cluster, cluster),
            ("from revision", "From revision", "fromRevision", start.Revision, $"{start.Revision}"),
            ("from", "From", "from", first, first),
            ("to revision", "To revision", "toRevision", history.End, $"{history.End}"),
            ("to", "To", "to", last, last),
            ("bases", "Bases", "bases", history.Bases.Count, $"{history.Bases.Count}"),
            ("size", "Size", "size", size, GoText.Size(size)),
            ("state", "State", "state", state, state),
        ];
    }

    private static string TimeOfEnd(BackupSeries history)
    {
        try
        {
            return TimeText.Text(history.ReadEnd().Position.CompleteUntil);
        }
        catch (DamagedBackupException error)
        {
            Console.Error.WriteLine(error.Message);
            return "";
        }
    }
}
