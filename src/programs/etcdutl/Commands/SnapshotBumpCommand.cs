using Quorate.Backup.Offline;
using Quorate.CommandLine;
using Quorate.Replication.Start.Recovery;

namespace Quorate.Etcdutl.Commands;

/// <summary>
/// The command "snapshot bump": prints the --bump-revision with which a restore of a snapshot starts where "backup restore" and
/// "recover" would. No fixed number does, because the cluster may have been recovered since the snapshot. A restore of several
/// members cannot choose it either: its result must be the same on all hosts, also on those that restore with etcd's tools.
/// </summary>
internal static class SnapshotBumpCommand
{
    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("snapshot bump requires exactly one argument");
        }

        Console.Out.WriteLine(BumpFor(context.Arguments[0], context.Timeout));
        return ExitCodes.Success;
    }

    /// <param name="path">A snapshot or a member's database; "-" for standard input.</param>
    public static long BumpFor(string path, TimeSpan timeout)
    {
        (long lastRow, long current) = new DatabaseInspector(path, timeout).ReadRevisions();
        return RaisedRevision.AboveFile(current, path, DateTimeOffset.UtcNow) - lastRow;
    }
}
