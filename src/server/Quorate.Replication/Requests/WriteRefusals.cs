using Grpc.Core;
using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Requests;

/// <summary>The reasons for which a member refuses a write before it enters the log, in the order in which they apply.</summary>
/// <remarks>
/// They take several calls, because etcd checks its quota before it validates a request, and because most writes must not pay for
/// the checks that wait. Between the first two, the server validates the request, identifies its caller, and reserves room in the
/// limits of tenants (<c>TenantLimits</c>).
/// </remarks>
internal sealed class WriteRefusals(MemberContext local, ReplicatedState stores, ProposalAdmissionCheck rules, ReadBarrier reads,
    LargeWriteThrottle largeWrites)
{
    /// <summary>First: the database is at its quota, which raises the NOSPACE alarm (spec 02 §9), or the disk is full.</summary>
    /// <remarks>
    /// A learner's own quota counts only from its promotion on. The voters check theirs when they apply its clients' writes.
    /// </remarks>
    /// <param name="cost">The request's estimated size in the database, in bytes.</param>
    public void CheckQuota(long cost, Action raiseNoSpace)
    {
        long quota = local.QuotaBytes;
        if (cost > 0 && quota > 0 && stores.Backend.QuotaSize + cost >= quota && !local.IsLearner)
        {
            raiseNoSpace();
            throw EtcdErrors.NoSpace;
        }

        // The applier would refuse the request too, but only after it had taken space in the log.
        if (cost > 0 && local.Options.Disk is { HasSpace: false }
            && stores.Alarms.All.Any(each => each.Alarm == AlarmType.Nospace))
        {
            throw EtcdErrors.NoSpace;
        }
    }

    /// <summary>
    /// Second, if <see cref="ProposalAdmissionCheck.MustCheck(InternalRaftRequest)"/>: members would apply it differently, it
    /// touches too many keys or values, its tombstones do not fit on the disks, or its users and roles do not fit into memory.
    /// In most of these cases, its permissions are checked first.
    /// </summary>
    /// <returns>The space that is reserved for the request until it has been applied, if any.</returns>
    public async ValueTask<IDisposable?> CheckEffectsAsync(InternalRaftRequest request, CancellationToken cancellation) =>
        await rules.CheckAsync(request, reads.WaitAsync, cancellation).ConfigureAwait(false) is { } refusal ? throw refusal
            : await rules.ClaimSpaceAsync(request).ConfigureAwait(false);

    /// <summary>Third: this member lags or waits for disk space, or no quorum has memory.</summary>
    /// <param name="isOwn">Whether the member makes the request by itself.</param>
    public void CheckMember(InternalRaftRequest request, bool isOwn)
    {
        // A member with a lasting backlog of unapplied entries would answer too late. A refusal lets the client try another
        // member. With the option PriorityRequest, lease revocations are accepted up to twice that backlog.
        bool hasPriority = local.Options.PriorityRequest && request.LeaseRevoke is not null;
        if (local.State.LastingBacklog > (hasPriority ? 2UL : 1UL) * MemberState.MaxBacklog)
        {
            throw EtcdErrors.TooManyRequests;
        }

        if (local.Disk.Wait.Reason is { } reason && !isOwn && request.ClusterMemberAttrSet is null)
        {
            throw (local.IsLeader ? EtcdErrors.NoSpace : EtcdErrors.NoLeader).With(reason);
        }

        if (stores.MemoryQuota.Refuses(request))
        {
            throw EtcdErrors.NoSpace.With(MemoryQuota.Advice);
        }
    }

    /// <summary>Last: its entry cannot be encoded, or is too large for the request limit or for the free memory.</summary>
    /// <returns>The size of the entry in bytes.</returns>
    public int CheckEntry(InternalRaftRequest request, bool isOwn)
    {
        if (request is { Put: null, Txn: null } ? ForeignText.IsIn(request) : ForeignText.IsIn(request.Header?.Username))
        {
            // Refuse a name with invalid UTF-8, which this process represents by substitute characters. If the entry had those,
            // members of etcd would take them for a different name. If it had the original bytes, etcd 3.7 could not parse it.
            throw new EtcdException(StatusCode.InvalidArgument, "etcdserver: the name of a user or role is not valid UTF-8");
        }

        int size = request.CalculateSize();
        if (size > local.Options.MaxRequestBytes)
        {
            throw EtcdErrors.RequestIsTooLarge;
        }

        // Only the size counts: the entry of a deletion passes through the same buffers as that of a put.
        return size <= LargeWriteThrottle.SmallSize || isOwn || largeWrites.Fits(size, local.Cluster.Members.Count - 1) ? size
            : throw EtcdErrors.NoSpace.With(LargeWriteThrottle.Advice);
    }
}
