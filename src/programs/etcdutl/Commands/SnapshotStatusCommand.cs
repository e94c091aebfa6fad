using Quorate.Backup.Offline;
using Quorate.CommandLine;

namespace Quorate.Etcdutl.Commands;

/// <summary>The command "snapshot status" (spec 05 §13.2).</summary>
internal static class SnapshotStatusCommand
{
    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("snapshot status requires exactly one argument");
        }

        context.CheckFormat();
        DatabaseInspector.Status status = new DatabaseInspector(context.Arguments[0], context.Timeout).ReadStatus();
        context.Print(
        [
            ("hash", "Hash", "hash", status.Hash, status.Hash.ToString("x")),
            ("revision", "Revision", "revision", status.Revision, $"{status.Revision}"),
            ("total keys", "Keys", "totalKey", status.Keys, $"{status.Keys}"),
            ("total size", "Size", "totalSize", status.Size, GoText.Size(status.Size)),
            ("version", "Version", "version", status.StorageVersion, status.StorageVersion),
        ]);
        return ExitCodes.Success;
    }
}
