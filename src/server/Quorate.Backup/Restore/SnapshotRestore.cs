using System.Security.Cryptography;
using Quorate.Mvcc.Backing;
using Quorate.Server.Logging;
using Quorate.Server.Replication;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Restore;

/// <summary>Makes the directory of a member of a new cluster from a snapshot file (spec 05 §13.3, 07 §12.3).</summary>
internal static class SnapshotRestore
{
    private const int HashSize = 32;
    private const int Sector = 512;

    /// <summary>The highest revision after a bump. It leaves room for 2^40 writes before the revision overflows.</summary>
    private const long HighestRevision = long.MaxValue - (1L << 40);

    private const string Truncated = "the snapshot file may be truncated or damaged";

    /// <summary>Writes the files of a member into the target, and completes it.</summary>
    /// <param name="path">The snapshot file.</param>
    /// <param name="bump">The number to add to the snapshot's revision; 0 to keep the revision.</param>
    /// <param name="skipsCheck">Whether to accept a file whose hash is missing or wrong.</param>
    /// <exception cref="BackupException">The file is missing or damaged, or the bump is too large.</exception>
    public static void Run(string path, RestoreTarget target, NewCluster cluster, long bump, bool skipsCheck, EtcdLog log)
    {
        CopyDatabase(path, target.SnapshotDirectory, skipsCheck);
        try
        {
            if (bump > 0)
            {
                CheckBump($"{target.SnapshotDirectory}/db", bump);
            }

            RestoredMember.Write(LocalFileSystem.Instance, target.SnapshotDirectory, target.WalDirectory, cluster.MemberId,
                cluster.Members, bump, log.Info);
        }
        catch (BoltException error)
        {
            throw new BackupException(
                $"{error.Message.Replace($"{target.SnapshotDirectory}/db", path, StringComparison.Ordinal)}; {Truncated}");
        }

        target.Complete();
    }

    private static void CheckBump(string database, long bump)
    {
        using Backend backend = Backend.Open(LocalFileSystem.Instance, database);
        using BoltReadTransaction transaction = backend.BeginCopy();
        BoltCursor cursor = transaction.Bucket(Buckets.Key)!.Cursor();
        long room = HighestRevision - (cursor.Last() ? RevisionKey.Decode(cursor.Key).Main : 1);
        if (bump > room)
        {
            throw BackupException.InvalidArgument($"--bump-revision must be at most {room}, or the revision would overflow");
        }
    }

    /// <summary>Copies the database of a snapshot file, and compares its hash.</summary>
    public static void CopyDatabase(string path, string directory, bool skipsCheck)
    {
        if (!File.Exists(path))
        {
            throw new BackupException(
                Directory.Exists(path) ? $"read {path}: is a directory" : $"open {path}: no such file or directory");
        }

        using FileStream source = File.OpenRead(path);
        if (source.Length < HashSize)
        {
            throw new BackupException($"{path} has only {source.Length} bytes; {Truncated}");
        }

        LocalFileSystem.Instance.CreateDurableDirectory(directory);
        using IFile target = LocalFileSystem.Instance.Open($"{directory}/db", OpenMode.Create);
        bool hasHash = source.Length % Sector == HashSize;
        if (!hasHash && !skipsCheck)
        {
            throw new BackupException($"snapshot missing hash but --skip-hash-check=false; {Truncated}, "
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
                throw new BackupException(
                    $"expected sha256 [{string.Join(' ', stored)}], got [{string.Join(' ', computed)}]; {Truncated}");
            }
        }
    }
}
