using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.KeyValues;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Restore;

/// <summary>
/// Adds the changes after a snapshot to its database, as the rows that a member would have written for them (spec 05 §5).
/// </summary>
internal sealed class ChangeReplay
{
    /// <summary>Seconds for a lease whose own time was not learned: it had ended, or was one of very many.</summary>
    public const long UnknownLeaseTime = 60;

    private const int RowsInCommit = 10_000;
    private const int BytesInCommit = 16 << 20;

    private readonly Dictionary<ByteString, long> _leased = [];
    private readonly Dictionary<long, long> _times = [];
    private readonly long _from;
    private readonly long _to;
    private long _since;
    private long _revision;
    private long _sub;
    private int _rows;
    private long _bytes;
    private bool _isPast;

    private ChangeReplay(long from, long to) => (_from, _to, _revision) = (from, to, from);

    /// <summary>Leases that were granted after the snapshot and have keys.</summary>
    public IReadOnlyCollection<long> NewLeases { get; private set; } = [];

    /// <summary>Users, roles and members as they were last read before the moment; null if that was never after the
    /// snapshot.</summary>
    public Administration? Administration { get; private set; }

    /// <summary>The snapshot has an alarm, which the new cluster takes over.</summary>
    public bool HasAlarm { get; private set; }

    /// <summary>The last revision that the database has a row of.</summary>
    public long LastRow { get; private set; } = 1;

    /// <param name="path">The database, which is at the revision of the base.</param>
    /// <param name="to">The last revision to add.</param>
    /// <exception cref="DamagedBackupException">The changes cannot be read, or one is missing.</exception>
    public static ChangeReplay Run(BackupHistory history, long from, long to, string path)
    {
        var replay = new ChangeReplay(from, to) { _since = history.ReadInfo(from)?.Time ?? 0 };

        // Without syncs: the database is synced as a whole when it becomes that of a member.
        using Backend backend = Backend.Open(LocalFileSystem.Instance, path, new BoltOptions { UnsafeNoSync = true });
        foreach (BackupHistory.Segment segment in history.Segments.Where(segment => segment.Through >= from))
        {
            bool isOver = segment.After >= to, isNeeded = !isOver && segment.Through > from;
            try
            {
                foreach (Record record in history.Read(segment).Records)
                {
                    replay.Add(backend, record);
                }
            }
            catch (DamagedBackupException error)
            {
                if (isNeeded)
                {
                    throw new DamagedBackupException(error.Path, $"{error.Reason}. The revisions up to {segment.After} can be "
                        + "restored, and those after a later base snapshot");
                }
            }

            // The time of a lease may be in the segment behind that of its first key.
            if (isOver)
            {
                break;
            }
        }

        if (replay._revision != to)
        {
            throw new DamagedBackupException(history.Path, $"revision {replay._revision + 1} is missing");
        }

        replay.AddLeases(backend);
        replay.HasAlarm = backend.ReadAll(Buckets.Alarm).Count > 0;
        backend.Commit();
        using BoltReadTransaction transaction = backend.BeginCopy();
        BoltCursor rows = transaction.Bucket(Buckets.Key)!.Cursor();
        replay.LastRow = rows.Last() ? RevisionKey.Decode(rows.Key).Main : 1;
        return replay;
    }

    private void Add(Backend backend, Record record)
    {
        if (record.Lease is { } lease)
        {
            _times[lease.Id] = lease.TtlSeconds;
        }

        Administration = _isPast || record.Time < _since ? Administration : record.Administration ?? Administration;

        foreach (Event change in record.Changes?.Events ?? [])
        {
            long revision = change.Kv.ModRevision;
            _isPast |= revision > _to;
            if (revision <= _from || _isPast)
            {
                continue;
            }

            if (revision > _revision + 1 || revision < _revision)
            {
                throw new DamagedBackupException("the backup", $"revision {revision} follows {_revision}");
            }

            _sub = revision == _revision ? _sub + 1 : 0;
            _revision = revision;
            Add(backend, change);
        }
    }

    private void Add(Backend backend, Event change)
    {
        bool isDelete = change.Type == Event.Types.EventType.Delete;
        if (!isDelete && change.Kv.Lease != 0)
        {
            _leased[change.Kv.Key] = change.Kv.Lease;
        }
        else
        {
            _leased.Remove(change.Kv.Key);
        }

        byte[] row = (isDelete ? new KeyValue { Key = change.Kv.Key } : change.Kv).ToByteArray();
        backend.PutRow(_revision, _sub, isDelete, row);
        _bytes += row.Length;
        if (++_rows >= RowsInCommit || _bytes >= BytesInCommit)
        {
            backend.Commit();
            (_rows, _bytes) = (0, 0);
        }
    }

    /// <summary>
    /// Without its lease, a key would never expire: for example, the lock of a process that has ended.
    /// </summary>
    private void AddLeases(Backend backend)
    {
        HashSet<long> known = [.. backend.ReadAll(Buckets.Lease).Select(lease => (long)MetaKeys.Decode(lease.Key))];
        NewLeases = [.. _leased.Values.Distinct().Where(lease => !known.Contains(lease))];
        foreach (long id in NewLeases)
        {
            backend.Put(Buckets.Lease, MetaKeys.Encode((ulong)id),
                new Protocol.Leases.Lease { ID = id, TTL = _times.GetValueOrDefault(id, UnknownLeaseTime) }.ToByteArray());
        }
    }
}
