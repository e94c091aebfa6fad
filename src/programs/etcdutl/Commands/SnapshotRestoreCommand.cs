using Quorate.Backup.Restore;
using Quorate.CommandLine;

namespace Quorate.Etcdutl.Commands;

/// <summary>The command "snapshot restore" (spec 07 §12.3).</summary>
internal static class SnapshotRestoreCommand
{
    /// <summary>Adds the flags that describe the new member and its cluster. "backup restore" has them too.</summary>
    public static FlagSet MemberFlags(FlagSet flags) => flags
        .Add("wal-dir", FlagSet.Kind.Text, "", "Directory for the write-ahead log; by default, member/wal in the data directory")
        .Add("name", FlagSet.Kind.Text, "default", "Name of the restored member")
        .Add("initial-cluster", FlagSet.Kind.Text, "default=http://localhost:2380",
            "All members of the new cluster with their peer URLs, as NAME=URL,...")
        .Add("initial-cluster-token", FlagSet.Kind.Text, "etcd-cluster",
            "Token from which the IDs of the new cluster are derived; use the same one for all its members")
        .Add("initial-advertise-peer-urls", FlagSet.Kind.Text, "http://localhost:2380",
            "Comma-separated peer URLs of the restored member, as in --initial-cluster");

    public static void Flags(FlagSet flags) => MemberFlags(flags)
        .Add("data-dir", FlagSet.Kind.Text, "", "Data directory to create, which must be missing or empty; by default, NAME.etcd")
        .Add("skip-hash-check", FlagSet.Kind.Boolean, "false",
            "Do not verify the snapshot's checksum; required for a database file that was copied from a data directory")
        .Add("initial-memory-map-size", FlagSet.Kind.Unsigned, "10737418240", "Accepted for compatibility; it has no effect")
        .Add("bump-revision", FlagSet.Kind.Unsigned, "0", "Number to add to the snapshot's revision; requires --mark-compacted")
        .Add("mark-compacted", FlagSet.Kind.Boolean, "false",
            "Mark all revisions before the new current one as compacted; requires --bump-revision");

    /// <summary>Reads the flags of <see cref="MemberFlags"/> that describe the cluster.</summary>
    public static NewCluster ReadCluster(FlagSet flags) => NewCluster.Parse(flags.Text("name"),
        flags.Text("initial-advertise-peer-urls"), flags.Text("initial-cluster"), flags.Text("initial-cluster-token"),
        UtlContext.Log);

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
