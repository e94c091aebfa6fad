using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Replication.Context;
using Quorate.Replication.Loop;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Requests;

/// <summary>Lets callers wait until the local state is recent enough for a read. Any thread may use it.</summary>
/// <remarks>
/// A read is linearizable if the state that it sees has every write that was acknowledged, by any member, before the read began.
/// Such a write was committed by then, so the index that the <see cref="ReadIndexBatcher"/> gets from the leader covers it. The
/// barrier completes when this member has applied that index. The member's own commit index would not do, because a follower or a
/// deposed leader may not know of the latest commits. Only the sole member of a cluster need not ask for that index;
/// <see cref="LeadershipTracker"/> explains why.
/// </remarks>
internal sealed class ReadBarrier(MemberContext local, ReadIndexBatcher batcher)
{
    /// <summary>
    /// How long the leader waits for the applier in requests that cannot wait longer, such as the renewal of a lease.
    /// </summary>
    private static readonly TimeSpan s_applyLimit = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _time = local.Options.Time;
    private readonly MemberState _state = local.State;
    private readonly MemberLifetime _lifetime = local.Lifetime;
    private readonly AppliedIndexWaiters _waiters = local.Queues.Waiters;
    private readonly Inbox _inbox = local.Inbox;

    /// <summary>Completes when everything that was acknowledged before the call is applied on this member.</summary>
    public ValueTask WaitAsync(CancellationToken cancellation) => Enqueue(null, false, null, cancellation)?.Done ?? default;

    /// <inheritdoc cref="Running.Member.BeginReadBarrier"/>
    public ValueTask<object> Begin(IQueuedCall? call, CancellationToken cancellation) =>
        Enqueue(null, false, call, cancellation)?.Result ?? default;

    /// <summary>
    /// Like <see cref="WaitAsync"/>, but throws <see cref="EtcdErrors.TimedOutWaitingForApply"/> if the wait for the applier
    /// takes more than a second.
    /// </summary>
    public ValueTask WaitBrieflyAsync(CancellationToken cancellation) =>
        Enqueue(s_applyLimit, false, null, cancellation)?.Done ?? default;

    /// <summary>
    /// Like <see cref="WaitBrieflyAsync"/>, but a leader only confirms its leadership and does not wait for its applier. It
    /// returns the leases whose revocation is committed but may not be applied; null if the applier has caught up, so that the
    /// local state shows all revocations.
    /// </summary>
    public async ValueTask<HashSet<long>?> FindRevokedLeasesAsync(CancellationToken cancellation)
    {
        PendingRead? read = Enqueue(s_applyLimit, true, null, cancellation);
        await (read?.Done ?? default).ConfigureAwait(false);
        return read?.Revoked;
    }

    /// <summary>
    /// Waits until this member has applied all entries that it knows to be committed. It does not ask the leader. Throws
    /// <see cref="EtcdErrors.TimedOutWaitingForApply"/> after one second.
    /// </summary>
    public Task CatchUpAsync(CancellationToken cancellation) => WaitAppliedAsync(_state.Committed, s_applyLimit, cancellation);

    /// <summary>
    /// Queues a read for the next ReadIndex request. Returns null instead if the local state can be read at once.
    /// </summary>
    private PendingRead? Enqueue(TimeSpan? applyLimit, bool isForLeases, IQueuedCall? call, CancellationToken cancellation)
    {
        if (_state.CanReadLocally)
        {
            return null;
        }

        if (_lifetime.IsLeaving)
        {
            throw EtcdErrors.ServerStopped;
        }

        if (local.Disk.Wait.Reason is { } reason && !local.IsLeader)
        {
            throw EtcdErrors.NoLeader.With(reason);
        }

        var read = new PendingRead
        {
            Started = _time.GetTimestamp(),
            Call = call,
            Cancellation = cancellation,
            ApplyLimit = applyLimit,
            IsForLeases = isForLeases,
        };
        batcher.Add(read);
        _inbox.Wake();
        _lifetime.FailIfEnded(read);
        return read;
    }

    private Task WaitAppliedAsync(ulong index, TimeSpan? limit, CancellationToken cancellation)
    {
        if (_waiters.Applied >= index)
        {
            return Task.CompletedTask;
        }

        long now = _time.GetTimestamp();
        var read = new PendingRead { Started = now, Confirmed = now, Cancellation = cancellation, ApplyLimit = limit };
        _waiters.Add(index, [read]);
        _lifetime.FailIfEnded(read);
        return read.Done.AsTask();
    }
}
