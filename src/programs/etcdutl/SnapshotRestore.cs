using System.Security.Cryptography;
using Quorate.CommandLine;
using Quorate.Mvcc.Backing;
using Quorate.Server.Hosting;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Etcdutl;

/// <summary>
/// snapshot restore: the directory of a member of a new cluster, made from a snapshot file (spec 05 §13.3, 07 §12.3).
/// </summary>
internal static class SnapshotRestore
{
    private const int HashSize = 32;
    private const int Sector = 512;

    /// <summary>The highest revision after a bump. It leaves room for 2^40 writes before the revision overflows.</summary>
    private const long HighestRevision = long.MaxValue - (1L << 40);

    private const string Truncated = "the snapshot file may be truncated or damaged";

    /// <summary>Where the member is made, and which cluster it is to be of.</summary>
    public static FlagSet MemberFlags(FlagSet flags) => flags
        .Add("data-dir", FlagSet.Kind.Text, "", "Path to the output data directory")
        .Add("wal-dir", FlagSet.Kind.Text, "", "Path to the WAL directory (use --data-dir if none given)")
        .Add("name", FlagSet.Kind.Text, "default", "Human-readable name for this member")
        .Add("initial-cluster", FlagSet.Kind.Text, "default=http://localhost:2380",
        "Initial cluster configuration for restore bootstrap")
        .Add("initial-cluster-token", FlagSet.Kind.Text, "etcd-cluster",
        "Initial cluster token for the etcd cluster during restore bootstrap")
        .Add("initial-advertise-peer-urls", FlagSet.Kind.Text, "http://localhost:2380",
        "List of this member's peer URLs to advertise to the rest of the cluster");

    public static void Flags(FlagSet flags) => MemberFlags(flags)
        .Add("skip-hash-check", FlagSet.Kind.Boolean, "false",
        "Ignore snapshot integrity hash value (required if copied from data directory)")
        .Add("initial-memory-map-size", FlagSet.Kind.Unsigned, "10737418240",
        "Initial memory map size of the database in bytes; nothing depends on it here")
        .Add("bump-revision", FlagSet.Kind.Unsigned, "0", "How much to increase the latest revision after restore")
        .Add("mark-compacted", FlagSet.Kind.Boolean, "false",
        "Mark the latest revision after restore as the point of scheduled compaction");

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

        string name = flags.Text("name"), path = context.Arguments[0];
        IReadOnlyList<ClusterMember> members = Members(flags, name);
        string dataDirectory = flags.Text("data-dir") is { Length: > 0 } given ? given : $"{name}.etcd";
        string walDirectory = flags.Text("wal-dir") is { Length: > 0 } wal ? wal : $"{dataDirectory}/member/wal";
        using var target = RestoreTarget.Claim(dataDirectory, flags.IsSet("wal-dir") ? walDirectory : null);
        (string, object?)[] places =
        [
            ("path", path), ("wal-dir", walDirectory), ("data-dir", dataDirectory), ("snap-dir", $"{dataDirectory}/member/snap"),
            ("initial-memory-map-size", flags.Integer("initial-memory-map-size")),
        ];
        UtlContext.Log.Info("restoring snapshot", places);
        CopyDatabase(path, target.SnapshotDirectory, flags.Boolean("skip-hash-check"));
        try
        {
            if (bump > 0)
            {
                CheckBump($"{target.SnapshotDirectory}/db", bump);
            }

            RestoredMember.Write(LocalFileSystem.Instance, target.SnapshotDirectory, target.WalDirectory,
                members.First(member => member.Name == name).Id, members, bump, UtlContext.Log.Info);
        }
        catch (BoltException error)
        {
            throw new CommandException(ExitCodes.Error,
                $"{error.Message.Replace($"{target.SnapshotDirectory}/db", path, StringComparison.Ordinal)}; {Truncated}");
        }

        target.Complete();
        UtlContext.Log.Info("restored snapshot", places);
        return ExitCodes.Success;
    }

    private static void CheckBump(string database, long bump)
    {
        using Backend backend = Backend.Open(LocalFileSystem.Instance, database);
        using BoltReadTransaction transaction = backend.BeginCopy();
        BoltCursor cursor = transaction.Bucket(Buckets.Key)!.Cursor();
        long room = HighestRevision - (cursor.Last() ? RevisionKey.Decode(cursor.Key).Main : 1);
        if (bump > room)
        {
            throw CommandException.BadArguments($"--bump-revision must be at most {room}, or the revision would overflow");
        }
    }

    /// <summary>The members of the new cluster, if the settings for it fit one another.</summary>
    public static IReadOnlyList<ClusterMember> Members(FlagSet flags, string name)
    {
        string[] advertised = [.. flags.Text("initial-advertise-peer-urls").Split(',').Select(EtcdUrl.Normalize).Distinct()];
        if (advertised.Select(EtcdUrl.GetValidationError).FirstOrDefault(fault => fault is not null) is { } first)
        {
            throw new CommandException(ExitCodes.Error, first);
        }

        try
        {
            var cluster = new InitialCluster(InitialCluster.Parse(flags.Text("initial-cluster")));
            cluster.CheckAdvertisedAsync(name, advertised, new HostNames(UtlContext.Log).ResolveAsync, CancellationToken.None)
                .GetAwaiter().GetResult();
            cluster.CheckDuplicates();
            return cluster.ToMembers(flags.Text("initial-cluster-token"));
        }
        catch (Exception error) when (error is OptionsException or BootstrapException)
        {
            throw new CommandException(ExitCodes.Error, error.Message);
        }
    }

    /// <summary>Copies the database of a snapshot file, and compares its hash.</summary>
    public static void CopyDatabase(string path, string directory, bool skipsCheck)
    {
        if (!File.Exists(path))
        {
            throw new CommandException(ExitCodes.Error,
                Directory.Exists(path) ? $"read {path}: is a directory" : $"open {path}: no such file or directory");
        }

        using FileStream source = File.OpenRead(path);
        if (source.Length < HashSize)
        {
            throw new CommandException(ExitCodes.Error, $"{path} has only {source.Length} bytes; {Truncated}");
        }

        LocalFileSystem.Instance.CreateDurableDirectory(directory);
        using IFile target = LocalFileSystem.Instance.Open($"{directory}/db", OpenMode.Create);
        bool hasHash = source.Length % Sector == HashSize;
        if (!hasHash && !skipsCheck)
        {
            throw new CommandException(ExitCodes.Error, $"snapshot missing hash but --skip-hash-check=false; {Truncated}, "
                + "or it was copied from a data directory: then use --skip-hash-check");
        }

        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        long remaining = hasHash ? source.Length - HashSize : source.Length;
        var chunk = new byte[1 << 20];
        for (long offset = 0; remaining > 0;)
        {
            int count = source.Read(chunk, 0, (int)Math.Min(chunk.Length, remaining));
            if (count == 0)
            {
                throw new IOException($"{path}: unexpected end");
            }

            hash.AppendData(chunk, 0, count);
            target.Write(offset, chunk.AsSpan(0, count));
            offset += count;
            remaining -= count;
        }

        target.Sync();
        if (hasHash && !skipsCheck)
        {
            var stored = new byte[HashSize];
            source.ReadExactly(stored);
            byte[] computed = hash.GetHashAndReset();
            if (!stored.AsSpan().SequenceEqual(computed))
            {
                throw new CommandException(ExitCodes.Error,
                    $"expected sha256 [{string.Join(' ', stored)}], got [{string.Join(' ', computed)}]; {Truncated}");
            }
        }
    }
}
