using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.KeyValues;
using Quorate.Storage.Bolt;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Restore;

/// <summary>Reads the keys of a past state from a backup, without restoring a member's data directory.</summary>
internal static class BackupKeyReader
{
    /// <summary>
    /// Returns the keys of a range, with their values, as they were at a restore point, in the order of the keys. When the
    /// enumeration begins, the database of that point is first rebuilt in a temporary file.
    /// </summary>
    /// <param name="point">The state to read, from <see cref="RestorePoint.Find"/>.</param>
    /// <param name="rangeEnd">The exclusive end of the range; empty for one key, and a zero byte for all from the key on.</param>
    /// <param name="maxBytes">The memory for sorting keys. If they do not fit, the database is read in several passes.</param>
    /// <exception cref="DamagedBackupException">No base snapshot or not all changes can be read.</exception>
    public static IEnumerable<KeyValue> Read(RestorePoint point, ByteString key, ByteString rangeEnd,
        ProgressCallback? progress = null, long maxBytes = 48 << 20)
    {
        progress ??= (_, _, _) => { };
        BackupSeries series = point.History;
        using var file = ScratchFile.Create(series.Store,
            SnapshotSummary.SizeOf(series, BaseSnapshotPicker.Candidates(point).First()));
        BaseSnapshotName start = BaseSnapshotPicker.Copy(point, null, file.Stream, [], progress);
        using Backend backend = Backend.Open(file.Files, file.Path, new BoltOptions { UnsafeNoSync = true });
        ChangeReplay.Run(series, start, point.Revision, keptFrom: point.Revision, backend, null, progress);
        using BoltReadTransaction transaction = backend.BeginCopy();
        BoltBucket rows = transaction.Bucket(Buckets.Key)!;
        var range = new KeyRange(key.ToByteArray(), rangeEnd.ToByteArray());
        progress("");
        foreach (byte[] row in NewestRowFinder.Find(rows, range, maxBytes).Where(row => row.Length == RevisionKey.Length))
        {
            rows.TryGet(row, out ReadOnlySpan<byte> value);
            yield return KeyValue.Parser.ParseFrom(value);
        }
    }
}
