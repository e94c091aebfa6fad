using Google.Protobuf;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol.KeyValues;
using Quorate.Storage;
using Quorate.Storage.Bolt;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Archive;

/// <summary>
/// The revision of a snapshot, and a sample of the keys that were changed last in it (see <c>ClusterFingerprint</c>). A backup
/// needs them in order to join the snapshot to the changes after it.
/// </summary>
internal sealed record SnapshotSummary(long Revision, Sample Sample)
{
    /// <summary>The maximum number of rows that are read, from the newest backwards, to build the sample.</summary>
    private const int SampledRows = 100_000;

    public static IReadOnlyList<byte[]> AccountBuckets { get; } = [Buckets.Auth, Buckets.AuthUsers, Buckets.AuthRoles];

    /// <summary>Checks all pages of the database in a temporary file, and returns its revision and its sample of keys.</summary>
    /// <param name="name">What the file is called in errors.</param>
    /// <param name="accounts">Receives the rows of users and roles, encoded as <see cref="Accounts"/>.</param>
    /// <exception cref="DamagedBackupException">The database is damaged.</exception>
    public static SnapshotSummary Read(ScratchFile file, string name, Stream? accounts = null)
    {
        try
        {
            var options = new BoltOptions { ReadOnly = true, InitialMapSize = 0 };
            using var database = BoltDatabase.Open(file.Files, file.Path, options);
            using BoltReadTransaction transaction = database.BeginRead();
            SnapshotSummary content = Read(transaction, name);
            if (accounts is not null)
            {
                CopyAccounts(transaction, accounts);
                accounts.Flush();
            }

            return content;
        }
        catch (StorageException error)
        {
            throw new DamagedBackupException(name, error.Message);
        }
    }

    /// <inheritdoc cref="Read(ScratchFile, string, Stream)"/>
    public static SnapshotSummary Read(BoltReadTransaction transaction, string name)
    {
        if (BoltCheck.Run(transaction) is [var fault, ..])
        {
            throw new DamagedBackupException(name, fault);
        }

        long revision = Math.Max(LastRow(transaction), Compacted(transaction));
        return new SnapshotSummary(revision, SampleOf(transaction));
    }

    /// <summary>
    /// Copies the database of a base snapshot to a stream, and verifies the SHA-256 at the end of the stored file, which is not
    /// copied.
    /// </summary>
    /// <exception cref="DamagedBackupException">The file is missing or damaged.</exception>
    public static void Copy(BackupSeries series, BaseSnapshotName file, Stream target, ProgressCallback progress)
    {
        long size = SizeOf(series, file);
        using var source = new HashCheckingStream(series.Open(file.Name), series.PathOf(file.Name));
        var part = new byte[1 << 20];
        long copied = 0;
        while (source.ReadAtLeast(part, part.Length, throwOnEndOfStream: false) is > 0 and int count)
        {
            target.Write(part, 0, count);
            progress($"reading {file.Name}", copied += count, size);
        }

        target.Flush();
    }

    /// <summary>
    /// Returns the size of a base snapshot in bytes before compression, as its info file records it. If that file cannot be read
    /// or has no size, it returns the stored length. That is exact for the old format, which records no size and has no
    /// compression.
    /// </summary>
    public static long SizeOf(BackupSeries series, BaseSnapshotName file) =>
        series.ReadInfo(file)?.Base.Size is > 0 and long size ? size : series.Files[file.Name];

    /// <summary>
    /// Returns the revision of the newest row in the key bucket; 1 if it is empty. The store's revision can be higher, because a
    /// compaction may have removed the tombstones after that row (spec 02 §1).
    /// </summary>
    public static long LastRow(BoltReadTransaction transaction) =>
        transaction.Bucket(Buckets.Key)?.Cursor() is { } rows && rows.Last() ? RevisionKey.Decode(rows.Key).Main : 1;

    /// <summary>The revision of the last compaction that was begun; 0 for none.</summary>
    public static long Compacted(BoltReadTransaction transaction)
    {
        long revision = 0;
        foreach (byte[] name in (byte[][])[MetaKeys.ScheduledCompaction, MetaKeys.FinishedCompaction])
        {
            if (transaction.Bucket(Buckets.Meta) is { } meta && meta.TryGet(name, out ReadOnlySpan<byte> value))
            {
                revision = Math.Max(revision, RevisionKey.Decode(value).Main);
            }
        }

        return revision;
    }

    private static Sample SampleOf(BoltReadTransaction transaction)
    {
        var sample = new Sample();
        BoltCursor? rows = transaction.Bucket(Buckets.Key)?.Cursor();
        int left = SampledRows;
        for (bool more = rows?.Last() ?? false; more && sample.Keys.Count < ClusterFingerprint.Size
            && left-- > 0; more = rows.Previous())
        {
            KeyValue pair = KeyValue.Parser.ParseFrom(rows!.Value);
            ClusterFingerprint.AddOlder(sample, pair.Key, RevisionKey.Decode(rows.Key).IsTombstone ? null : pair);
        }

        return sample;
    }

    private static void CopyAccounts(BoltReadTransaction transaction, Stream target)
    {
        using var output = new CodedOutputStream(target, leaveOpen: true);
        foreach (byte[] bucket in AccountBuckets)
        {
            BoltCursor? rows = transaction.Bucket(bucket)?.Cursor();
            for (bool more = rows?.First() ?? false; more; more = rows.Next())
            {
                output.WriteTag(Accounts.RowsFieldNumber, WireFormat.WireType.LengthDelimited);
                output.WriteMessage(new AccountRow
                {
                    Bucket = ByteString.CopyFrom(bucket),
                    Key = ByteString.CopyFrom(rows!.Key),
                    Value = ByteString.CopyFrom(rows.Value),
                });
            }
        }
    }
}
