using Quorate.Backup.Restore;
using Quorate.CommandLine;

namespace Quorate.Etcdutl.Commands;

/// <summary>The command "snapshot restore" (spec 07 §12.3).</summary>
internal static class SnapshotRestoreCommand
{
    /// <summary>Reads the flags of <see cref="RestoreFlags.AddMember"/> that describe the cluster.</summary>
    /// <remarks>
    /// Without flags for the cluster, no other host has to compute the same ids. They are then random, because all such restores
    /// would otherwise pass for one cluster.
    /// </remarks>
    public static NewCluster ReadCluster(FlagSet flags)
    {
        string token = flags.IsSet("initial-cluster") || flags.IsSet("initial-cluster-token")
            ? flags.Text("initial-cluster-token")
            : Guid.NewGuid().ToString();
        return NewCluster.Parse(flags.Text("name"), flags.Text("initial-advertise-peer-urls"), flags.Text("initial-cluster"),
            token, UtlContext.Log);
    }

    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("snapshot restore requires exactly one argument");
        }

        FlagSet flags = context.Flags;
        long bump = flags.Integer("bump-revision");
        if (bump > 0 != flags.Boolean("mark-compacted"))
        {
            throw CommandException.BadArguments("--mark-compacted required if --revision-bump > 0");
        }

        string path = context.Arguments[0];
        NewCluster cluster = ReadCluster(flags);
        string dataDirectory = flags.Text("data-dir") is { Length: > 0 } given ? given : $"{flags.Text("name")}.etcd";
        string walDirectory = flags.Text("wal-dir") is { Length: > 0 } wal ? wal : $"{dataDirectory}/member/wal";
        using var target = RestoreTarget.Claim(dataDirectory, flags.IsSet("wal-dir") ? walDirectory : null);
        (string, object?)[] places =
        [
            ("path", path), ("wal-dir", walDirectory), ("data-dir", dataDirectory), ("snap-dir", $"{dataDirectory}/member/snap"),
            ("initial-memory-map-size", flags.Integer("initial-memory-map-size")),
        ];
        UtlContext.Log.Info("restoring snapshot", places);
        SnapshotRestore.Run(path, target, cluster, bump, flags.Boolean("skip-hash-check"), UtlContext.Log);
        UtlContext.Log.Info("restored snapshot", places);
        return ExitCodes.Success;
    }
}
