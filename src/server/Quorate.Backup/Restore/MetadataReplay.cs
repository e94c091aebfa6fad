using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.CommandLine;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.KeyValues;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Restore;

/// <summary>
/// Finds the leases, users and roles of a restore point in the records after a base snapshot, and writes them into the restored
/// database. A backup learns of them a little after they are changed, so records after the point are needed too.
/// </summary>
/// <param name="info">The record from the base snapshot's info file; null if that file is missing or damaged.</param>
internal sealed class MetadataReplay(RestorePoint point, Record? info)
{
    private const int ListedLeases = 10;

    /// <summary>The precision in milliseconds to which the time of a restore point is known.</summary>
    private const long Inexactness = 1000;

    /// <summary>
    /// The lease id of each key whose last change since the base snapshot attached it to a lease, by a digest of the key.
    /// </summary>
    private readonly Dictionary<UInt128, long> _leased = [];
    private readonly Dictionary<long, long> _seconds = [];
    private readonly long _since = info is null ? 0 : BackupTime.Of(info).Steady;
    private readonly AuthAndMembers? _ofBase = info?.Base.AuthAndMembers;

    /// <summary>
    /// The last reading of users and roles up to the restore point; null if none is known. <c>_next</c> has the first reading
    /// after that point.
    /// </summary>
    private AuthAndMembers? _wanted = info?.Base.AuthAndMembers;
    private AuthAndMembers? _next;
    private Accounts? _copy;
    private Position? _position;
    private bool _isPastCopy;
    private bool _isPastChanges;
    private string? _loss;

    /// <summary>
    /// Whether later segments need not be read. That is so once a segment has ended with a reading of users and roles from after
    /// the restore point and with no lease left to look up, and the copy of users and roles to restore is decided. Segments of
    /// the old format end with no such position, so for them a change after the restore point is enough.
    /// </summary>
    public bool IsComplete => _position is null
        ? _isPastChanges
        : _position.AuthAndMembersRead is { } read && !IsByPoint(read) && (HasWantedAccounts || _isPastCopy)
            && _position.UnreadLeases.Count == 0;

    /// <summary>
    /// Whether the restored users and roles may differ from those at the restore point. <c>Write</c> sets it, and returns notes
    /// that say why.
    /// </summary>
    public bool AreAccountsUncertain { get; private set; }

    /// <summary>The leases that were restored with the default time to live, because their own is not known.</summary>
    public IReadOnlyList<long> GuessedLeases { get; private set; } = [];

    private AuthAndMembers? Restored => _copy?.Description ?? _ofBase;

    private bool HasWantedAccounts => HaveSameAccounts(Restored, _wanted);

    /// <summary>
    /// Records the lease to which a change attaches its key. It is called for each change up to the restore point.
    /// </summary>
    public void Add(Event change)
    {
        long lease = change.Type == Event.Types.EventType.Delete ? 0 : change.Kv.Lease;
        if (lease == 0 && _leased.Count == 0)
        {
            return;
        }

        UInt128 key = KeyDigest.Of(change.Kv.Key.Span);
        _leased.Remove(key);
        if (lease != 0)
        {
            _leased[key] = lease;
        }
    }

    /// <param name="isAfterChanges">
    /// Whether the database had already reached the restored revision before the record's segment began.
    /// </param>
    public void Add(Record record, bool isAfterChanges)
    {
        _position = record.Position ?? _position;
        _isPastChanges |= IsPast(record);

        // After the restore point, do not overwrite a known time to live, because the id may by then belong to a new lease.
        if (record.Lease is { } lease && !((isAfterChanges || _isPastChanges) && _seconds.ContainsKey(lease.Id)))
        {
            _seconds[lease.Id] = lease.TtlSeconds;
        }

        if ((record.AuthAndMembers ?? record.Accounts?.Description) is not { } state)
        {
            return;
        }

        state.Read ??= BackupTime.Of(record).At(_isPastChanges ? long.MaxValue : 0);
        if (state.Read.Steady < _since)
        {
            return;
        }

        if (IsByPoint(state.Read))
        {
            if (state.Read.Steady >= (_wanted?.Read?.Steady ?? 0))
            {
                _wanted = state;
            }

            _copy = record.Accounts ?? _copy;
        }
        else if (record.Accounts is null)
        {
            _next ??= state;
        }
        else if (!_isPastCopy)
        {
            if (!HasWantedAccounts && HaveSameAccounts(state, _wanted))
            {
                _copy = record.Accounts;
            }

            _isPastCopy = true;
        }
    }

    /// <summary>
    /// Reads the leases, users and roles from a segment whose changes of keys are not needed. Damage is only noted, because the
    /// keys can still be restored.
    /// </summary>
    public void AddOptional(IEnumerable<Record> records, bool isAfterChanges)
    {
        try
        {
            // Collect the records before using any, because the checksum is verified only at the end. Of the changes, keep only
            // the first one after the restore point, which shows where that point was passed.
            bool isPast = false;
            Record[] all = [.. records.Where(record => record.Changes is null || (!isPast && (isPast = IsPast(record))))];
            Array.ForEach(all, record => Add(record, isAfterChanges));
        }
        catch (DamagedBackupException error)
        {
            NoteLoss(error.Message);
        }
    }

    public void NoteLoss(string what) => _loss ??= what;

    /// <summary>Writes leases, users and roles into the database. Returns notes about them for the operator.</summary>
    /// <param name="leaseSeconds">The time to live for leases whose original time to live is not known.</param>
    public IReadOnlyList<string> Write(Backend backend, long leaseSeconds)
    {
        List<string> notes = [.. WriteLeases(backend, leaseSeconds)];
        if (_copy is not null)
        {
            foreach (byte[] bucket in SnapshotSummary.AccountBuckets)
            {
                foreach ((byte[] key, _) in backend.ReadAll(bucket))
                {
                    backend.Delete(bucket, key);
                }

                foreach (AccountRow row in _copy.Rows.Where(row => row.Bucket.Span.SequenceEqual(bucket)))
                {
                    backend.Put(bucket, row.Key.ToByteArray(), row.Value.ToByteArray());
                }
            }
        }

        string[] doubts = [.. DescribeAccounts()];
        AreAccountsUncertain = doubts.Length > 0;
        backend.Commit();
        return [.. notes, .. doubts];
    }

    private static bool HaveSameAccounts(AuthAndMembers? one, AuthAndMembers? other) => one is not null && other is not null
        && AuthAndMembersText.AccountsDigest(one) == AuthAndMembersText.AccountsDigest(other);

    private bool IsPast(Record record) => record.Changes?.Events[^1].Kv.ModRevision > point.Revision;

    /// <summary>
    /// Whether a reading of users and roles was made at or before the restore point. When the latest state of a series is
    /// restored, every reading counts, even one at a revision whose changes had not yet arrived.
    /// </summary>
    private bool IsByPoint(Reading read) => point.Steady == 0
        ? read.Revision <= point.Revision || point.Revision == point.History.End
        : read.Revision <= point.Revision && read.Steady <= point.Steady;

    /// <summary>
    /// Recreates the leases of the restored keys, and returns notes for the operator. Without its lease a key would never expire,
    /// such as the lock of a process that has ended.
    /// </summary>
    private IEnumerable<string> WriteLeases(Backend backend, long leaseSeconds)
    {
        var ofBase = new HashSet<long>();
        foreach ((byte[] key, byte[] row) in backend.ReadAll(Buckets.Lease))
        {
            ofBase.Add((long)MetaKeys.Decode(key));
            if (Protocol.Leases.Lease.Parser.ParseFrom(row) is { RemainingTTL: > 0 } lease)
            {
                // Clear the checkpoint of the remaining time. It is as old as the snapshot, and the lease may have been renewed
                // since.
                lease.RemainingTTL = 0;
                backend.Put(Buckets.Lease, key, lease.ToByteArray());
            }
        }

        long[] used = [.. _leased.Values.Distinct().Order()];
        GuessedLeases = [.. used.Where(id => !ofBase.Contains(id) && !_seconds.ContainsKey(id))];
        foreach (long id in used.Where(id => !ofBase.Contains(id) || _seconds.ContainsKey(id)))
        {
            backend.Put(Buckets.Lease, MetaKeys.Encode((ulong)id),
                new Protocol.Leases.Lease { ID = id, TTL = _seconds.GetValueOrDefault(id, leaseSeconds) }.ToByteArray());
        }

        if (used.Count(id => !ofBase.Contains(id)) is > 0 and int count)
        {
            yield return count == 1
                ? "A lease that was granted after the snapshot was recreated: its keys are deleted when nobody renews it."
                : $"{count} leases that were granted after the snapshot were recreated: "
                    + "their keys are deleted when nobody renews them.";
        }

        if (GuessedLeases.Count > 0)
        {
            yield return $"The time of {GuessedLeases.Count} of them is not known, since they or the cluster had ended before "
                + $"the backup could ask. They got {leaseSeconds} s (--lease-ttl). "
                + "One that holds a lock can be ended with `etcdctl lease revoke`: "
                + string.Join(", ", GuessedLeases.Take(ListedLeases).Select(id => $"{id:x16}"))
                + (GuessedLeases.Count > ListedLeases ? ", ..." : "");
        }
    }

    private IEnumerable<string> DescribeAccounts()
    {
        if (_loss is not null)
        {
            yield return $"Changes of users and roles may be missing, since {_loss}.";
        }

        if (point.Steady != 0 && _since > point.Steady)
        {
            yield return $"Users and roles are those of {TimeText.Text(info!.Time)}, when the first snapshot was taken.";
        }

        // The last reading of users and roles may be older than the restore point. When a cluster is lost, the changes received
        // so far are still saved, but the cluster can no longer be asked for its users.
        if (_position?.AuthAndMembersRead is { } last && IsByPoint(last)
            && (last.Revision < point.Revision || last.Steady + Inexactness < point.Steady))
        {
            yield return $"Users and roles were last read at {TimeText.Text(last.Time)}: later changes of them are missing.";
        }

        if (Restored is null)
        {
            yield return "Users and roles are those of the snapshot, whose .info file is lost: later changes are unknown.";
        }
        else if (!HasWantedAccounts)
        {
            yield return "Users and roles are those of an earlier snapshot, since none has those of this moment. "
                + "Changed after it:";
            foreach (string change in AuthAndMembersText.Compare(Restored, _wanted!))
            {
                yield return $"  {change}";
            }
        }
        else if (AuthAndMembersText.HidesPasswordChanges(Restored))
        {
            yield return "The cluster did not report when a password was changed or authentication was turned on, as etcd 3.4 "
                + "does not: these are as in the last snapshot.";
        }

        if (_wanted is not null && _next is { Previous: { } previous } && IsByPoint(previous)
            && !HaveSameAccounts(_wanted, _next))
        {
            yield return $"Users or roles were changed between {TimeText.Text(previous.Time)} and "
                + $"{TimeText.Text(_next.Read.Time)}. That counts as later, so the restore is without:";
            foreach (string change in AuthAndMembersText.Compare(_wanted, _next))
            {
                yield return $"  {change}";
            }
        }
    }
}
