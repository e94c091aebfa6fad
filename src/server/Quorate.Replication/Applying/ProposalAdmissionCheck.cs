using Google.Protobuf;
using Google.Protobuf.Collections;
using Quorate.Auth;
using Quorate.Auth.Errors;
using Quorate.Mvcc;
using Quorate.Protocol;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Storage.Files;

namespace Quorate.Replication.Applying;

/// <summary>
/// Refuses requests that members of different versions would apply differently (spec 04 §7.6), before they enter the log. Where
/// the versions' rules differ, the strictest one decides. It also checks the <see cref="TxnKeyScanLimit"/> and the
/// <see cref="IgnoreValuePutLimit"/>, and that deletions fit on the disk.
/// </summary>
internal sealed class ProposalAdmissionCheck(MemberContext local, ReplicatedState stores)
{
    private readonly Lock _asking = new();
    private (Task<long>? Bytes, long AskedAt) _spare;

    private ClusterView Cluster => stores.Cluster.View;

    /// <summary>Whether some member may allow a request that this one denies. See also <see cref="EmptyKeyGrants"/>.</summary>
    private bool MayJudgeRightsDifferently => HasOldMembers(Cluster) || stores.Auth.RolesWithEmptyKey.Count > 0;

    /// <summary>
    /// Returns the error for a request that members might apply differently, or that fails a check of limits or permissions; null
    /// if it may be proposed. This member's state may be outdated, so before it refuses a request it applies everything committed
    /// until now and checks again.
    /// </summary>
    public async ValueTask<Exception?> CheckAsync(InternalRaftRequest request, Func<CancellationToken, ValueTask> readBarrier,
        CancellationToken cancellation)
    {
        if (!NeedsLatestState(request) && Refusal(request) is null)
        {
            return null;
        }

        await readBarrier(cancellation).ConfigureAwait(false);
        return Refusal(request);
    }

    /// <summary>
    /// Reserves disk space for the tombstones that a request will write, until the result is disposed. Returns null if no
    /// reservation is needed. A deletion is refused unless its tombstones fit on the disks of a quorum: a member that cannot
    /// store them is stuck at that entry, and never reaches the later compaction that would free space. A request that adds to
    /// users or roles reserves memory instead.
    /// </summary>
    public async ValueTask<IDisposable?> ClaimSpaceAsync(InternalRaftRequest request)
    {
        if (MemoryQuota.AddsToAccounts(request))
        {
            return stores.MemoryQuota.Claim(request);
        }

        if (!MayLackSpace(local.Options, stores.Alarms.All, request))
        {
            return null;
        }

        Keyspace keys = stores.Keyspace;
        long size = request switch
        {
            { Txn: { } txn } => TxnSum.Of(txn, operation => keys.TombstoneSize(operation.RequestDeleteRange)),
            { LeaseRevoke: { } revoke } => KeysOf(revoke.ID).Sum(key => Keyspace.TombstoneSize(key.Length)),
            _ => keys.TombstoneSize(request.DeleteRange),
        };

        // Under a NOSPACE alarm, the disks of other members may be fuller than this one, so a deletion that writes anything skips
        // the purely local claim. It then claims the space that the voters report for a quorum.
        bool isCompacted = keys.CommittedCompaction == keys.Revision;
        return (stores.Alarms.HasNoSpace && size > 0 ? null : local.Disk.TryClaim(size, isCompacted))
            ?? local.Disk.TryClaim(size, isCompacted, await SpareOfQuorumAsync().ConfigureAwait(false))
            ?? throw EtcdErrors.NoSpace.With("no disk space to record the deletion: compact, and delete fewer keys at once");
    }

    /// <summary>
    /// Whether a request must pass <see cref="CheckAsync"/> and <see cref="ClaimSpaceAsync"/> before it is proposed. Most need
    /// neither.
    /// </summary>
    public bool MustCheck(InternalRaftRequest request) => MayLackSpace(local.Options, stores.Alarms.All, request)
        || MemoryQuota.AddsToAccounts(request)
        || (request.Txn is { } txn ? stores.Auth.IsEnabled || MustCheck(Cluster, txn)
            : stores.Auth.IsEnabled && MayJudgeRightsDifferently);

    private static bool MayLackSpace(MemberOptions options, IReadOnlyList<AlarmMember> alarms, InternalRaftRequest request) =>
        request is not { DeleteRange: null, Txn: null, LeaseRevoke: null }
        && (options.Disk?.IsTight == true || (alarms.Count > 0 && !alarms.All(AlarmStore.IsOfMemory)));

    /// <summary>
    /// Asks the voters how much disk space a quorum of them has. The answer is reused for a short time, because thousands of
    /// leases can expire at once, and each revocation needs it.
    /// </summary>
    private Task<long> SpareOfQuorumAsync()
    {
        TimeProvider time = local.Options.Time;
        lock (_asking)
        {
            if (_spare.Bytes is null
                || (_spare.Bytes.IsCompleted && time.GetElapsedTime(_spare.AskedAt) >= DiskFullRetry.Interval))
            {
                _spare = (local.SpareOfQuorumAsync(enough: DiskSpaceReserve.LowMark), time.GetTimestamp());
            }

            return _spare.Bytes;
        }
    }

    private IReadOnlyList<byte[]> KeysOf(long lease) => stores.Leases.Find(lease)?.Keys ?? [];

    /// <summary>
    /// Whether a transaction must be checked before it is proposed: because a limit applies to it, or because members before 3.7
    /// could apply it differently. Up to 3.6, only the proposing member checks the revisions of ranges, and older patch releases
    /// apply puts in nested transactions even if the quota is exceeded. A deletion of all keys from some key on, which has the
    /// range end 0, can make a later put crash Go etcd.
    /// </summary>
    private static bool MustCheck(ClusterView cluster, TxnRequest txn) => HasLimits(txn) || (HasOldMembers(cluster)
        && Any(txn, operation => operation.RequestRange is { Revision: not 0 } || operation.RequestTxn is not null
            || operation.RequestDeleteRange is { RangeEnd.Span: [0] }));

    private static bool HasLimits(TxnRequest txn) => TxnKeyScanLimit.AppliesTo(txn) || IgnoreValuePutLimit.AppliesTo(txn);

    /// <summary>Whether the cluster may have members before 3.7. All later ones follow the same rules.</summary>
    private static bool HasOldMembers(ClusterView cluster) => !cluster.IsAtLeast(7);

    /// <summary>Whether the predicate holds for any operation of a transaction, including nested transactions.</summary>
    private static bool Any(TxnRequest txn, Func<RequestOp, bool> predicate) => Any(txn.Success, predicate)
        || Any(txn.Failure, predicate);

    private static bool Any(RepeatedField<RequestOp> branch, Func<RequestOp, bool> predicate)
    {
        foreach (RequestOp operation in branch)
        {
            if (predicate(operation) || (operation.RequestTxn is { } nested && Any(nested, predicate)))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Whether an outdated state could lead this member to accept a request that must now be refused.</summary>
    private bool NeedsLatestState(InternalRaftRequest request) => request.Txn is { } txn
        && (IgnoreValuePutLimit.AppliesTo(txn) || (HasOldMembers(Cluster)
            && (Any(txn, operation => operation.RequestRange is { Revision: not 0 }) || DependsOnLeasedKeys(request))));

    /// <summary>
    /// Whether the outcome of a transaction may depend on which keys are attached to a lease. For a put with a lease, only some
    /// patch releases of etcd check the user's permission for the other keys of that lease, so the check needs the latest state.
    /// Outdated users and roles need no such care, because all releases refuse an entry with an old auth revision or without a
    /// user.
    /// </summary>
    private bool DependsOnLeasedKeys(InternalRaftRequest request) =>
        stores.Auth.View is { IsEnabled: true } view && !view.HasRootRole(request.Header?.Username ?? "")
        && Any(request.Txn, operation => operation.RequestPut is { Lease: not 0 });

    private Exception? Refusal(InternalRaftRequest request)
    {
        try
        {
            // Check the permissions before the limits. Otherwise the error of a limit would tell a user something about keys that
            // the user may not read.
            bool hasLimits = request.Txn is not null && HasLimits(request.Txn);
            if (hasLimits || MayJudgeRightsDifferently || MayLackSpace(local.Options, stores.Alarms.All, request))
            {
                stores.Auth.CheckApplied(request,
                    lease => stores.Auth.View.KeysToCheck(request.Header?.Username, stores.Leases, lease, writes: true));
            }

            if (hasLimits)
            {
                TxnKeyScanLimit.Check(request.Txn!, stores.Keyspace);
                IgnoreValuePutLimit.Check(request.Txn!, stores.Keyspace, local.Options.Heap);
            }

            if (request.Txn is { } txn)
            {
                CheckEmptyRanges(request.Header?.Username, txn);
                if (HasOldMembers(Cluster))
                {
                    CheckSpace(txn);
                    stores.Keyspace.CheckRanges(txn);
                    if (Cluster.Members.Count > 1)
                    {
                        CheckPutsAfterDeletes(txn, deletedFrom: null);
                    }
                }
            }

            return null;
        }
        catch (Exception refusal) when (refusal is EtcdException or AuthException)
        {
            return refusal;
        }
    }

    /// <summary>
    /// Refuses a put with ignore_value or ignore_lease whose key the same transaction may have deleted before. Members that run
    /// Go etcd crash on such an entry, and again at every restart. Only deletions of all keys from some key on need checking
    /// here, because the check for duplicate keys refuses any other overlap (spec 02 §5.3).
    /// </summary>
    /// <param name="deletedFrom">The lowest key from which earlier operations may have deleted all keys; null for none.</param>
    /// <returns>The value of <paramref name="deletedFrom"/> after the transaction, whichever branch it takes.</returns>
    private static ByteString? CheckPutsAfterDeletes(TxnRequest txn, ByteString? deletedFrom) =>
        Lower(CheckPutsAfterDeletes(txn.Success, deletedFrom), CheckPutsAfterDeletes(txn.Failure, deletedFrom));

    private static ByteString? CheckPutsAfterDeletes(RepeatedField<RequestOp> branch, ByteString? deletedFrom)
    {
        foreach (RequestOp operation in branch)
        {
            deletedFrom = operation switch
            {
                { RequestDeleteRange: { RangeEnd.Span: [0] } delete } => Lower(deletedFrom, delete.Key),
                { RequestTxn: { } nested } => CheckPutsAfterDeletes(nested, deletedFrom),
                { RequestPut: { } put } when (put.IgnoreValue || put.IgnoreLease) && Lower(deletedFrom, put.Key) == deletedFrom =>
                    throw EtcdErrors.KeyNotFound,
                _ => deletedFrom,
            };
        }

        return deletedFrom;
    }

    private static ByteString? Lower(ByteString? one, ByteString? other) =>
        one is null || (other is not null && other.Span.SequenceCompareTo(one.Span) < 0) ? other : one;

    private void CheckSpace(TxnRequest txn)
    {
        if (Quota.CostOf(txn) > 0 && stores.Alarms.All.Any(alarm => alarm.Alarm == AlarmType.Nospace))
        {
            throw stores.Alarms.HasNoMemory ? EtcdErrors.NoSpace.With(MemoryQuota.Advice) : EtcdErrors.NoSpace;
        }
    }

    /// <summary>
    /// Refuses a transaction with an empty range that members would not authorize alike. A range whose end is not above its key
    /// is empty, yet etcd requires a permission for it. For some arrangements of a user's permissions, 3.7 decides differently
    /// from earlier versions and from earlier releases of Quorate (spec 03 §6.6). Members would then disagree on the whole
    /// transaction.
    /// </summary>
    private void CheckEmptyRanges(string? user, TxnRequest txn)
    {
        AuthView view = stores.Auth.View;
        if (view.IsEnabled && Cluster.IsAtLeast(6) && !string.IsNullOrEmpty(user) && !view.HasRootRole(user)
            && AnyRange(txn, (key, end) => IsEmpty(key, end)
                && !view.PermissionsOf(user).Merged.IsJudgedAlike(new KeyRange(key.ToByteArray(), end.ToByteArray()))))
        {
            throw EtcdErrors.PermissionDenied;
        }
    }

    private static bool AnyRange(TxnRequest txn, Func<ByteString, ByteString, bool> predicate) =>
        txn.Compare.Any(compare => predicate(compare.Key, compare.RangeEnd))
        || Any(txn, operation => operation switch
        {
            { RequestRange: { } range } => predicate(range.Key, range.RangeEnd),
            { RequestDeleteRange: { } delete } => predicate(delete.Key, delete.RangeEnd),
            { RequestTxn: { } nested } => nested.Compare.Any(compare => predicate(compare.Key, compare.RangeEnd)),
            _ => false,
        });

    private static bool IsEmpty(ByteString key, ByteString end) =>
        !end.IsEmpty && end.Span is not [0] && key.Span.SequenceCompareTo(end.Span) >= 0;
}
