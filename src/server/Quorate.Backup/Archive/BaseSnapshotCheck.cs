using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Archive;

/// <summary>Checks the hash and all pages of a snapshot file.</summary>
internal static class BaseSnapshotCheck
{
    /// <summary>Looks at every byte of a snapshot; returns the revision that its store is at.</summary>
    /// <exception cref="DamagedBackupException">It is not whole.</exception>
    public static long Run(string path)
    {
        RecordReader.CheckHash(path);
        try
        {
            var options = new BoltOptions { ReadOnly = true, InitialMapSize = 0 };
            using var database = BoltDatabase.Open(LocalFileSystem.Instance, path, options);
            using BoltReadTransaction transaction = database.BeginRead();
            IReadOnlyList<string> faults = BoltCheck.Run(transaction);
            return faults.Count == 0 ? RevisionOf(transaction) : throw new DamagedBackupException(path, faults[0]);
        }
        catch (BoltException error)
        {
            throw new DamagedBackupException(path, error.Message);
        }
    }

    /// <summary>The last change, or a compaction behind it: deletions may have left no other trace (spec 02 §1).</summary>
    private static long RevisionOf(BoltReadTransaction transaction)
    {
        long revision = 1;
        if (transaction.Bucket(Buckets.Key)?.Cursor() is { } rows && rows.Last())
        {
            revision = RevisionKey.Decode(rows.Key).Main;
        }

        foreach (byte[] name in (byte[][])[MetaKeys.ScheduledCompaction, MetaKeys.FinishedCompaction])
        {
            if (transaction.Bucket(Buckets.Meta) is { } meta && meta.TryGet(name, out ReadOnlySpan<byte> value))
            {
                revision = Math.Max(revision, RevisionKey.Decode(value).Main);
            }
        }

        return revision;
    }
}
