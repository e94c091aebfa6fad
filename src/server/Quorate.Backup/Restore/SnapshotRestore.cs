using System.Security.Cryptography;
using Quorate.Backup.Archive;
using Quorate.Diagnostics.Logging;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Recovery;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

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
    /// <param name="bump">
    /// The number to add to the snapshot's revision; 0 to raise neither it nor the term. With null, a cluster of one gets both
    /// from the clock. A larger one keeps them, because its hosts must get equal results, also with etcd's tools.
    /// </param>
    /// <param name="skipsCheck">Whether to accept a file whose hash is missing or wrong.</param>
    /// <exception cref="BackupException">The file is missing or damaged, or the bump is too small or too large.</exception>
    public static Result Run(string path, RestoreDirectories target, NewCluster cluster, long? bump, bool skipsCheck, EtcdLog log)
    {
        CopyDatabase(path, target.SnapshotDirectory, skipsCheck);
        string database = $"{target.SnapshotDirectory}/db";
        Result result;
        try
        {
            (long lastRow, long compacted, ulong storedTerm) = ReadPosition(database);
            DateTimeOffset now = DateTimeOffset.UtcNow;
            long revision = Math.Max(lastRow, compacted);
            long byClock = RaisedRevision.AboveFile(revision, path, now);
            bool usesClock = bump is null && cluster.Members.Count == 1;
            long added = bump ?? 0;
            ulong term = 0;
            if (usesClock)
            {
                CheckRoom(revision, byClock);
                added = byClock - lastRow;
                term = RaisedTerm.Above(storedTerm, byClock, now);
            }
            else if (added > 0)
            {
                CheckBump(added, lastRow, compacted, log);
                term = RestoredTerm.OfSnapshot(storedTerm, lastRow, added);
            }

            Version? unsupported = RestoredMember.Write(LocalFileSystem.Instance, target.SnapshotDirectory, target.WalDirectory,
                cluster.MemberId, cluster.Members, added, log.Info, isUnique: usesClock);
            RestoredTerm.Write(target.WalDirectory, term);
            result = new Result(revision, usesClock ? byClock : null, byClock - lastRow, unsupported)
            {
                BumpedBehindClock = bump > 0 && RaisedRevision.IsBehindClock(lastRow + added, now) ? lastRow + added : null,
            };
        }
        catch (BoltException error)
        {
            throw new BackupException($"{error.Message.Replace(database, path, StringComparison.Ordinal)}; {Truncated}");
        }

        target.Complete();
        return result;
    }

    private static (long LastRow, long Compacted, ulong Term) ReadPosition(string database)
    {
        // Opening it for writing would read every page, which RestoredMember does anyway.
        var options = new BoltOptions { ReadOnly = true, InitialMapSize = 0 };
        using var file = BoltDatabase.Open(LocalFileSystem.Instance, database, options);
        using BoltReadTransaction transaction = file.BeginRead();
        ulong term = 0;
        if (transaction.Bucket(Buckets.Meta) is { } meta && meta.TryGet(MetaKeys.Term, out ReadOnlySpan<byte> stored))
        {
            term = MetaKeys.Decode(stored);
        }

        return (SnapshotSummary.LastRow(transaction), SnapshotSummary.Compacted(transaction), term);
    }

    private static void CheckRoom(long revision, long raised)
    {
        if (raised <= revision || raised > HighestRevision)
        {
            throw new BackupException($"the snapshot's revision {revision} is too high to be raised: add --keep-revision");
        }
    }

    /// <summary>
    /// Throws if the revision would overflow or not rise at all, and warns if it rises by less than was asked. The bump counts
    /// from the last row, and an older release of etcd may have compacted the last deletions away.
    /// </summary>
    private static void CheckBump(long bump, long lastRow, long compacted, EtcdLog log)
    {
        long most = HighestRevision - lastRow;
        if (bump > most)
        {
            throw BackupException.InvalidArgument($"--bump-revision must be at most {most}, or the revision would overflow");
        }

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

    /// <param name="Revision">The revision of the snapshot.</param>
    /// <param name="Raised">The new revision if it came from the clock; otherwise null.</param>
    /// <param name="BumpByClock">The --bump-revision that leads to the revision from the clock.</param>
    /// <param name="Unsupported">The version of etcd that the data needs, if Quorate does not start on it.</param>
    public sealed record Result(long Revision, long? Raised, long BumpByClock, Version? Unsupported)
    {
        /// <summary>The new revision, if a given bump has left it far below the clock's revision; otherwise null.</summary>
        public long? BumpedBehindClock { get; init; }
    }
}
