using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Restore;

/// <summary>
/// Adds the changes after a snapshot to its database, as the rows that a member would have written for them (spec 05 §5). A day
/// of changes can be many times as large as the database. So unless the caller needs the old revisions, obsolete rows are deleted
/// whenever the database has grown by half.
/// </summary>
internal sealed class ChangeReplay
{
    private const int RowsInCommit = 10_000;
    private const int BytesInCommit = 4 << 20;

    private readonly Backend _backend;
    private readonly long _to;
    private readonly long _keptFrom;
    private long _prunedSize;
    private long _revision;
    private long _sub;
    private int _rows;
    private long _bytes;

    private ChangeReplay(Backend backend, long from, long to, long keptFrom) =>
        (_backend, _revision, _to, _keptFrom, _prunedSize) = (backend, from, to, keptFrom, backend.DataSize);

    /// <summary>
    /// When the backup received the last change that was added, in milliseconds since 1970; null if none was added to the
    /// snapshot.
    /// </summary>
    public long? Time { get; private set; }

    /// <param name="backend">The database of the base snapshot <c>start</c>, to which the changes are added.</param>
    /// <param name="to">The last revision to add.</param>
    /// <param name="keptFrom">
    /// Obsolete rows are deleted only until the replay reaches this revision, so it and all later ones stay readable; 0 to delete
    /// nothing.
    /// </param>
    /// <param name="metadata">Receives the changes and the records of leases, users and roles; null if only keys matter.</param>
    /// <exception cref="DamagedBackupException">The changes cannot be read, or one is missing.</exception>
    public static ChangeReplay Run(BackupSeries series, BaseSnapshotName start, long to, long keptFrom, Backend backend,
        MetadataReplay? metadata, ProgressCallback progress)
    {
        var replay = new ChangeReplay(backend, start.Revision, to, keptFrom);
        Segment[] segments = [.. series.Segments.Where(segment => segment.Through > start.Revision
            || (metadata is not null && segment.Through == start.Revision && segment.Number >= start.Number))];
        long total = segments.Where(segment => segment.After < to).Sum(segment => series.Files[segment.Name]), done = 0;

        // "previous" is the number of the last segment so far, by which missing segments are noticed. "needed" is the last
        // numbered segment that begins by the target revision. Both need a search because of rollbacks to version 0.2.0, which
        // wrote files without numbers: its snapshot can follow numbered segments, and its segment can reach the target before the
        // overlapping numbered ones, which record the users, have been read.
        int previous = start.Number > 0 ? start.Number
            : series.Segments.LastOrDefault(segment => !segment.IsOld && segment.Through < start.Revision).Number;
        int needed = segments.LastOrDefault(segment => !segment.IsOld && segment.After <= to).Number;
        foreach ((Segment segment, IEnumerable<Record> records) in series.Read(segments))
        {
            if (replay._revision < to && segment.Through > replay._revision)
            {
                replay.Add(series, segment, records, metadata);
                progress("adding the later changes", done += series.Files[segment.Name], total);
            }
            else
            {
                metadata?.AddOptional(records, isAfterChanges: replay._revision == to);
            }

            if (segment.Number > previous + 1)
            {
                metadata?.NoteLoss($"the segments before {series.PathOf(segment.Name)} are missing");
            }

            previous = Math.Max(previous, segment.Number);
            if (replay._revision == to && (metadata is null || (metadata.IsComplete && (!segment.IsOld || previous >= needed))))
            {
                break;
            }
        }

        backend.Commit();
        return replay._revision == to ? replay : throw Missing(series, replay._revision);
    }

    private static DamagedBackupException Missing(BackupSeries series, long revision) =>
        Explain(series.Path, $"revision {revision + 1} is missing", series, revision);

    private static DamagedBackupException Explain(string path, string reason, BackupSeries series, long reached) =>
        new(path, $"{reason}. With --revision, {reached} can be restored" + string.Concat(series.Bases
            .Where(file => file.Revision > reached).Take(1)
            .Select(file => $", and so can the base snapshot of {file.Revision}")));

    private void Add(BackupSeries series, Segment segment, IEnumerable<Record> records, MetadataReplay? metadata)
    {
        long before = _revision;
        if (segment.After > before)
        {
            throw Missing(series, before);
        }

        string path = series.PathOf(segment.Name);
        try
        {
            foreach (Record record in records)
            {
                foreach (Event change in record.Changes?.Events ?? [])
                {
                    if (change.Kv.ModRevision > before && change.Kv.ModRevision <= _to)
                    {
                        Add(path, change);
                        metadata?.Add(change);
                        Time = record.Time;
                    }
                }

                metadata?.Add(record, isAfterChanges: false);
            }
        }
        catch (DamagedBackupException error)
        {
            throw Explain(error.Path, error.Reason, series, before);
        }
    }

    private void Add(string path, Event change)
    {
        long revision = change.Kv.ModRevision;
        if (revision > _revision + 1 || revision < _revision)
        {
            throw new DamagedBackupException(path, $"revision {revision} follows {_revision}");
        }

        (_revision, _sub) = (revision, revision == _revision ? _sub + 1 : 0);
        bool isDelete = change.Type == Event.Types.EventType.Delete;
        byte[] row = (isDelete ? new KeyValue { Key = change.Kv.Key } : change.Kv).ToByteArray();
        _backend.PutRow(_revision, _sub, isDelete, row);
        _bytes += row.Length;
        if (++_rows >= RowsInCommit || _bytes >= BytesInCommit)
        {
            _backend.Commit();
            (_rows, _bytes) = (0, 0);
            if (_revision < _keptFrom && _backend.DataSize > _prunedSize + (_prunedSize / 2))
            {
                ObsoleteRowPruner.Delete(_backend, keepsMarker: true);
                _prunedSize = _backend.DataSize;
            }
        }
    }
}
