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
        long? bump = ReadBump(flags);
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
        SnapshotRestore.Result result =
            SnapshotRestore.Run(path, target, cluster, bump, flags.Get(RestoreFlags.SkipHashCheck), UtlContext.Log);
        UtlContext.Log.Info("restored snapshot", places);
        if (result.Raised is { } raised)
        {
            Console.Error.WriteLine($"The revision was raised from {result.Revision} to {raised}, and all before it is marked as "
                + "compacted, so that clients of the old cluster reload. To read old revisions, restore with --keep-revision.");
        }
        else if (bump is null)
        {
            Console.Error.WriteLine($"Warning: the cluster goes back to revision {result.Revision}. Clients that watch the old "
                + "cluster, such as Kubernetes, get no error: until they restart, they keep keys that are gone, and miss later "
                + $"writes.\n{DescribeBumpByClock(flags, path, result)}");
        }
        else if (result.BumpedBehindClock is { } bumped)
        {
            // The snapshot does not tell whether its cluster was restored after it was taken.
            Console.Error.WriteLine($"Warning: the bump ends at revision {bumped}, far below the revision that a restore or a "
                + "recovery takes from the clock. That matters only if the cluster has had one since this snapshot: its clients "
                + $"have then seen higher revisions, and would miss later writes.\n{DescribeBumpByClock(flags, path, result)}");
        }

        if (result.Unsupported is { } version)
        {
            Console.Error.WriteLine(BackupRestore.DescribeUnsupported(version));
        }

        return ExitCodes.Success;
    }

    /// <summary>Returns null if the flags leave the revision to the restore.</summary>
    private static long? ReadBump(FlagSet flags)
    {
        long bump = flags.Get(RestoreFlags.BumpRevision);
        bool keepsRevision = flags.Get(RestoreFlags.KeepRevision);
        if (keepsRevision && bump > 0)
        {
            throw CommandException.BadArguments("give --keep-revision or --bump-revision, not both");
        }

        if (bump > 0 != flags.Get(RestoreFlags.MarkCompacted))
        {
            throw CommandException.BadArguments("--mark-compacted required if --revision-bump > 0");
        }

        return keepsRevision || flags.IsSet(RestoreFlags.BumpRevision) ? bump : null;
    }

    private static string DescribeBumpByClock(FlagSet flags, string path, SnapshotRestore.Result result)
    {
        string[] command =
        [
            "etcdutl", "snapshot", "restore", path,
            .. flags.ToArguments(flags.All.Except(
                [RestoreFlags.BumpRevision, RestoreFlags.MarkCompacted, RestoreFlags.KeepRevision])),
            $"--bump-revision={result.BumpByClock}", "--mark-compacted",
        ];
        return "To make them reload, delete what this restore has written, and run this command on all hosts instead, with this "
            + "same number on each. Change only --name, --initial-advertise-peer-urls and the paths:\n"
            + $"  {ShellCommandText.Format(command)}";
    }
}
