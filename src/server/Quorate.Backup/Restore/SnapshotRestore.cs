using System.Security.Cryptography;
using Quorate.Backup.Archive;
using Quorate.Diagnostics.Logging;
using Quorate.Mvcc.Backing;
using Quorate.Replication.Starting;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;

namespace Quorate.Backup.Restore;

/// <summary>Makes the directory of a member of a new cluster from a snapshot file (spec 05 §13.3, 07 §12.3).</summary>
internal static class SnapshotRestore
{
    private const int HashSize = 32;
    private const int Sector = 512;

    /// <summary>
    /// The highest revision to which --bump-revision may raise a snapshot. It leaves room for 2^40 writes before the revision
    /// overflows.
    /// </summary>
    private const long HighestRevision = long.MaxValue - (1L << 40);

    private const string Truncated = "the snapshot file may be truncated or damaged";

    /// <summary>Writes the files of a member into the target's staging directory, and then moves them into place.</summary>
    /// <param name="path">The snapshot file, which may be a pipe; "-" for standard input.</param>
    /// <param name="bump">The number to add to the snapshot's revision; 0 to raise neither it nor the term.</param>
    /// <param name="skipsCheck">Whether to accept a file whose hash is missing or wrong.</param>
    /// <exception cref="BackupException">The file is missing or damaged, or the bump is too small or too large.</exception>
    public static void Run(string path, RestoreDirectories target, NewCluster cluster, long bump, bool skipsCheck, EtcdLog log)
    {
        CopyDatabase(path, target.SnapshotDirectory, skipsCheck);
        try
        {
            ulong term = bump > 0 ? ChooseTerm($"{target.SnapshotDirectory}/db", bump, log) : 0;
            RestoredMember.Write(LocalFileSystem.Instance, target.SnapshotDirectory, target.WalDirectory, cluster.MemberId,
                cluster.Members, bump, log.Info);
            RestoredTerm.Write(target.WalDirectory, term);
        }
        catch (BoltException error)
        {
            throw new BackupException(
                $"{error.Message.Replace($"{target.SnapshotDirectory}/db", path, StringComparison.Ordinal)}; {Truncated}");
        }

        target.Complete();
    }

    /// <exception cref="BackupException">The bump is too small or too large.</exception>
    private static ulong ChooseTerm(string database, long bump, EtcdLog log)
    {
        using Backend backend = Backend.Open(LocalFileSystem.Instance, database);
        using BoltReadTransaction transaction = backend.BeginCopy();
        long revision = SnapshotSummary.LastRow(transaction), most = HighestRevision - revision;
        CheckShortfall(bump, revision, SnapshotSummary.Compacted(transaction), log);
        return bump <= most ? RestoredTerm.OfSnapshot(backend.ConsistentTerm, revision, bump)
            : throw BackupException.InvalidArgument($"--bump-revision must be at most {most}, or the revision would overflow");
    }

    /// <summary>
    /// Warns if the bump, which counts from the last row, raises the revision by less than was asked, and throws if it would not
    /// raise it at all. That happens if an older release of etcd has compacted the last deletions away.
    /// </summary>
    private static void CheckShortfall(long bump, long lastRow, long compacted, EtcdLog log)
    {
        long shortfall = compacted - lastRow;
        if (bump <= shortfall)
        {
            throw BackupException.InvalidArgument($"the snapshot is at revision {compacted}, but the bump counts from its last "
                + $"stored change, at revision {lastRow}: add {shortfall} to --bump-revision for every member");
        }

        if (shortfall > 0)
        {
            log.Warn("the revision rises by less than --bump-revision, because a compaction has removed the last changes",
                ("snapshot-revision", compacted), ("effective-bump", bump - shortfall));
        }
    }

    /// <summary>
    /// Copies the database of a snapshot file to "db" in a directory, without the SHA-256 at the end of the file. It verifies
    /// that hash unless <c>skipsCheck</c> is set.
    /// </summary>
    private static void CopyDatabase(string path, string directory, bool skipsCheck)
    {
        using Stream source = Open(path);
        var chunk = new byte[2048 * Sector];
        int count = source.ReadAtLeast(chunk, chunk.Length, throwOnEndOfStream: false);

        // A database begins with the number of its first page, which is 0.
        if (chunk is [0x1f, 0x8b, ..] or [(byte)'P', (byte)'K', 3, 4, ..])
        {
            throw new BackupException($"{path} is compressed with {(chunk[0] == 'P' ? "zip" : "gzip")}; unpack it first");
        }

        if (source.CanSeek)
        {
            CheckLength(path, source.Length, skipsCheck);
        }

        LocalFileSystem.Instance.CreateDurableDirectory(directory);
        using IFile target = LocalFileSystem.Instance.Open($"{directory}/db", OpenMode.Create);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] stored = [];
        long length = 0;
        while (count > 0)
        {
            // A database and a full chunk both consist of whole sectors. So the hash after the database never spans two chunks,
            // and shows as a remainder of HashSize bytes in the last chunk.
            int data = count % Sector == HashSize ? count - HashSize : count;
            hash.AppendData(chunk, 0, skipsCheck ? 0 : data);
            target.Write(length, chunk.AsSpan(0, data));
            target.StartWriteback(length, data);
            stored = chunk[data..count];
            length += count;
            count = count < chunk.Length ? 0 : source.ReadAtLeast(chunk, chunk.Length, throwOnEndOfStream: false);
        }

        CheckLength(path, length, skipsCheck);
        target.Sync();
        byte[] computed = hash.GetHashAndReset();
        if (!skipsCheck && !stored.AsSpan().SequenceEqual(computed))
        {
            throw new BackupException(
                $"expected sha256 [{string.Join(' ', stored)}], got [{string.Join(' ', computed)}]; {Truncated}");
        }
    }

    private static Stream Open(string path) => path switch
    {
        _ when File.Exists(path) => File.OpenRead(path),
        "-" => Console.OpenStandardInput(),
        _ when Directory.Exists(path) => throw new BackupException($"read {path}: is a directory"),
        _ => throw new BackupException($"open {path}: no such file or directory"),
    };

    private static void CheckLength(string path, long length, bool skipsCheck)
    {
        if (length <= HashSize)
        {
            throw new BackupException($"{path} has only {length} bytes; {Truncated}");
        }

        if (length % Sector != HashSize && !skipsCheck)
        {
            throw new BackupException($"snapshot missing hash but --skip-hash-check=false; {Truncated}, "
                + "or it was copied from a data directory: then use --skip-hash-check");
        }
    }
}
