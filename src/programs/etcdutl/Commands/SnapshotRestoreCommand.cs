using Quorate.Backup.Restore;
using Quorate.CommandLine;

namespace Quorate.Etcdutl.Commands;

/// <summary>The command "snapshot restore" (spec 07 §12.3).</summary>
internal static class SnapshotRestoreCommand
{
    /// <summary>Reads the flags of <see cref="RestoreFlags.AddMember"/> that describe the cluster.</summary>
    /// <remarks>
    /// The IDs of the cluster and its members are computed from the cluster token. Without --initial-cluster and
    /// --initial-cluster-token, no other host has to compute the same IDs, so the token is random. With the default token, all
    /// such restored clusters would get the same IDs and pass for one cluster.
    /// </remarks>
    public static NewCluster ReadCluster(FlagSet flags)
    {
        string token = flags.IsSet(RestoreFlags.InitialCluster) || flags.IsSet(RestoreFlags.InitialClusterToken)
            ? flags.Get(RestoreFlags.InitialClusterToken)
            : Guid.NewGuid().ToString();
        return NewCluster.Parse(flags.Get(RestoreFlags.Name), flags.Get(RestoreFlags.InitialAdvertisePeerUrls),
            flags.Get(RestoreFlags.InitialCluster), token, UtlContext.Log);
    }

    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("snapshot restore requires exactly one argument");
        }

        FlagSet flags = context.Flags;
        long bump = flags.Get(RestoreFlags.BumpRevision);
        if (bump > 0 != flags.Get(RestoreFlags.MarkCompacted))
        {
            throw CommandException.BadArguments("--mark-compacted required if --revision-bump > 0");
        }

        string path = context.Arguments[0];
        NewCluster cluster = ReadCluster(flags);
        string dataDirectory = flags.Get(RestoreFlags.DataDir) is { Length: > 0 } given ? given
            : $"{flags.Get(RestoreFlags.Name)}.etcd";
        string walDirectory = flags.Get(RestoreFlags.WalDir) is { Length: > 0 } wal ? wal : $"{dataDirectory}/member/wal";
        using var target = RestoreDirectories.Claim(dataDirectory, flags.IsSet(RestoreFlags.WalDir) ? walDirectory : null);
        (string, object?)[] places =
        [
            ("path", path), ("wal-dir", walDirectory), ("data-dir", dataDirectory), ("snap-dir", $"{dataDirectory}/member/snap"),
            ("initial-memory-map-size", flags.Get(RestoreFlags.InitialMemoryMapSize)),
        ];
        UtlContext.Log.Info("restoring snapshot", places);
        SnapshotRestore.Run(path, target, cluster, bump, flags.Get(RestoreFlags.SkipHashCheck), UtlContext.Log);
        UtlContext.Log.Info("restored snapshot", places);
        return ExitCodes.Success;
    }
}
