using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Replication;
using Quorate.Server.Api.Calls;
using static Quorate.Protocol.Compare.Types;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Locking;

/// <summary>
/// One Lock or Campaign call (spec 03 §7.3, §7.4). It enters the lock's queue by writing a key under the lock's prefix, and waits
/// until that key is the oldest there. If it fails, it tries to remove what it has created before it responds.
/// </summary>
internal sealed class Contender
{
    /// <summary>The TTL in seconds of the lease that is granted for a call whose request names no lease.</summary>
    private const long SessionTtl = 60;

    private const int MaxAttempts = 3;

    private readonly ServiceContext _services;
    private readonly ContenderTable _table;
    private readonly ServerCallContext _call;
    private readonly LockQueue _queue;
    private readonly bool _grantsLease;
    private LockKeyWrite? _entry;
    private bool _hasGrantedLease;

    /// <param name="lease">The caller's lease; 0 to grant a new one.</param>
    public Contender(ServiceContext services, ContenderTable table, ByteString name, long lease, ServerCallContext call)
    {
        (_services, _table, _call, _grantsLease) = (services, table, call, lease == 0);
        _queue = new LockQueue(services, name, call);
        Lease = _grantsLease ? (long)(Member.NextRequestId() & long.MaxValue) : lease;
        Key = _queue.KeyOf(Lease);
    }

    public long Lease { get; }

    public ByteString Key { get; }

    /// <summary>
    /// The value that a Campaign call writes to its key; null for a Lock call, which keeps the value of an existing key.
    /// </summary>
    public ByteString? Value { get; init; }

    private Member Member => _services.Member;

    /// <summary>
    /// Enters the queue and waits for the lock. Returns the write with which the call entered, and a revision at which it held
    /// the lock.
    /// </summary>
    public async Task<(LockKeyWrite Entry, long HeldAt)> AcquireAsync()
    {
        AuthInfo? caller = await AuthorizeAsync().ConfigureAwait(false);
        (_call as ClientCall)?.NeedsOutcome = true;
        _table.Join(Key);
        try
        {
            await GrantLeaseAsync(caller).ConfigureAwait(false);
            _entry = await EnterAsync(caller).ConfigureAwait(false);
            if (caller is null && Member.Auth.IsEnabled)
            {
                // Authentication was enabled after the check, and the entry itself needs no permission for the rest of the queue.
                await AuthorizeAsync().ConfigureAwait(false);
            }

            long heldAt = await WaitAsync(_entry).ConfigureAwait(false);
            _call.CancellationToken.ThrowIfCancellationRequested();
            _table.Leave(Key, failed: null);
            return (_entry, heldAt);
        }
        catch
        {
            await WithdrawAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Checks that the caller may write its own key and read the other keys of the queue. It is safe to check against this
    /// member's possibly outdated permissions: the call's log entry carries the auth revision, and is refused when it is applied
    /// if users or roles have changed since.
    /// </summary>
    private async ValueTask<AuthInfo?> AuthorizeAsync()
    {
        try
        {
            return await CheckAsync().ConfigureAwait(false);
        }
        catch (EtcdException refusal) when (refusal.Kind is EtcdErrorKind.PermissionDenied or EtcdErrorKind.UserNameEmpty)
        {
            // This member may not yet have applied a change that allows the call, so catch up and check again.
            await _services.Reads.BarrierAsync(_call.CancellationToken).ConfigureAwait(false);
            return await CheckAsync().ConfigureAwait(false);
        }

        async ValueTask<AuthInfo?> CheckAsync()
        {
            AuthInfo? caller = await _services.Identity.IdentifyAsync(_call).ConfigureAwait(false);
            Member.Auth.CheckWrite(caller, Key, ByteString.Empty);
            Member.Auth.CheckGrantedRead(caller, _queue.Prefix, _queue.End);
            return caller;
        }
    }

    private async ValueTask GrantLeaseAsync(AuthInfo? caller)
    {
        if (_grantsLease)
        {
            var grant = new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { TTL = SessionTtl, ID = Lease } };
            await _services.Proposals.ProposeAsync<LeaseGrantResponse>(grant, caller, _call).ConfigureAwait(false);
            _hasGrantedLease = true;
        }
    }

    /// <summary>
    /// Writes the call's key, even if it exists. An existing key keeps its place in the queue. If an earlier call with the same
    /// lease has failed and is about to delete the key (<see cref="AbandonedLockKey.Removal"/>), this write makes the condition
    /// of that deletion fail.
    /// </summary>
    /// <remarks>
    /// A proposal can be applied long after its call has timed out and the client has retried. It must then neither overwrite a
    /// value that was proclaimed since, nor count as the latest write of a key that the retry now uses. So it applies only if
    /// nobody has written the key since this member read it, and only a call that is still running tries again. The last attempt
    /// has no condition, because with it only one of many concurrent calls with the same lease would succeed in each round.
    /// </remarks>
    private async Task<LockKeyWrite> EnterAsync(AuthInfo? caller)
    {
        for (int attempt = 1; ; attempt++)
        {
            (KeyValue? known, _) = await _queue.ReadKeyAsync(Key, withValue: Value is null).ConfigureAwait(false);
            var put = new PutRequest { Key = Key, Value = Value ?? known?.Value ?? ByteString.Empty, Lease = Lease };
            var txn = new TxnRequest { Success = { PutAndRead(put) } };
            txn.Compare.Add(attempt < MaxAttempts ? [UnwrittenSince(known)] : []);
            _call.CancellationToken.ThrowIfCancellationRequested();
            if (await _services.Proposals.ProposeAsync<TxnResponse>(new() { Txn = txn }, caller, _call).ConfigureAwait(false)
                is { Succeeded: true } written)
            {
                return EntryOf(written);
            }
        }
    }

    /// <summary>
    /// Returns the condition that nobody has written the key since it was read. It also holds if the key was deleted meanwhile,
    /// which saves another attempt. The exception is a key with a value, which the put would copy and so bring back after its
    /// deletion.
    /// </summary>
    private Compare UnwrittenSince(KeyValue? known) => known is { Value.IsEmpty: false }
        ? new() { Key = Key, Target = CompareTarget.Mod, ModRevision = known.ModRevision }
        : new()
        {
            Key = Key,
            Target = CompareTarget.Mod,
            Result = CompareResult.Less,
            ModRevision = (known?.ModRevision ?? 0) + 1,
        };

    private RequestOp[] PutAndRead(PutRequest put) =>
        [new() { RequestPut = put }, new() { RequestRange = new RangeRequest { Key = Key, KeysOnly = true } }];

    /// <param name="written">The response to <see cref="PutAndRead"/>.</param>
    private static LockKeyWrite EntryOf(TxnResponse written)
    {
        KeyValue own = written.Responses[1].ResponseRange.Kvs[0];
        return new LockKeyWrite(own.CreateRevision, own.ModRevision, own.Version);
    }

    /// <summary>
    /// Waits until the call's key is the oldest in the queue, and returns a revision at which the call held the lock.
    /// </summary>
    /// <remarks>
    /// <para>
    /// New keys always get higher creation revisions, so once the older keys are gone, none can appear. Local reads are therefore
    /// enough to establish that no key is ahead. They cannot establish that the call's own key still exists: this member may lag,
    /// and the lease may have expired long ago and the lock gone to another client. So a call that had to wait first catches up
    /// with the quorum, and then checks its key one last time.
    /// </para>
    /// <para>
    /// Whether the call had to wait is decided by a read at the revision at which it wrote its key, not at the current one. A
    /// lagging member applies many log entries at once, so a later read could show a free lock and skip the catching up. If the
    /// lock was free at that revision, the commit of the write itself proves that the call held it.
    /// </para>
    /// </remarks>
    private async Task<long> WaitAsync(LockKeyWrite entry)
    {
        (KeyValue? predecessor, long readAt) =
            await _queue.ReadPredecessorAsync(entry.Created, entry.Revision).ConfigureAwait(false);
        if (predecessor is null && readAt == entry.Revision)
        {
            await RequireKeyAsync(entry).ConfigureAwait(false);
            return entry.Revision;
        }

        _entry = entry with { HadPredecessor = predecessor is not null };
        for (long foundAt = entry.Revision; predecessor is not null;)
        {
            await WaitForDeletionAsync(predecessor.Key, foundAt).ConfigureAwait(false);
            foundAt = await RequireKeyAsync(entry).ConfigureAwait(false);
            (predecessor, _) = await _queue.ReadPredecessorAsync(entry.Created, LockQueue.Current).ConfigureAwait(false);
        }

        await RetryAsync(() => ConfirmAsync(entry)).ConfigureAwait(false);
        return await RequireKeyAsync(entry).ConfigureAwait(false);
    }

    /// <summary>
    /// Brings this member up to date once the call's key has become the oldest. A read barrier is enough, unless a later call
    /// with the same lease has written the key. The later call may fail and remove the key, so in that case this call writes the
    /// key again. The log orders the two: either this write comes first and makes the removal's condition fail, or it comes
    /// second, and this call sees that the key is gone.
    /// </summary>
    private async ValueTask ConfirmAsync(LockKeyWrite entry)
    {
        (KeyValue? own, _) = await _queue.ReadKeyAsync(Key).ConfigureAwait(false);
        if (own?.ModRevision == entry.Revision)
        {
            await _services.Reads.BarrierAsync(_call.CancellationToken).ConfigureAwait(false);
            return;
        }

        var txn = new TxnRequest
        {
            Compare = { new Compare { Key = Key, Target = CompareTarget.Create, CreateRevision = entry.Created } },
            Success = { PutAndRead(new PutRequest { Key = Key, IgnoreValue = true, IgnoreLease = true }) },
        };
        var response = (TxnResponse)await ProposeAsRootAsync(new() { Txn = txn }, _call as IQueuedCall).ConfigureAwait(false);
        _entry = response.Succeeded ? EntryOf(response) with { Writes = entry.Writes + 1 } : _entry;
    }

    /// <summary>
    /// Checks that the key still exists on this member with the same creation revision, and returns the revision of that read. If
    /// the key is gone or was created anew, the call has lost its place in the queue, and this throws.
    /// </summary>
    private async Task<long> RequireKeyAsync(LockKeyWrite entry)
    {
        (KeyValue? own, long revision) = await _queue.ReadKeyAsync(Key).ConfigureAwait(false);

        // Calls with one lease may be cancelled together, and the first removes the key. The cancellation is the cause then.
        _call.CancellationToken.ThrowIfCancellationRequested();
        return own?.CreateRevision == entry.Created ? revision : throw EtcdErrors.SessionExpired;
    }

    /// <summary>
    /// Waits until the call's key or the one ahead of it is deleted after <paramref name="revision"/>, at which both existed. It
    /// also returns if a compaction has removed the events, so the caller must read the keys again.
    /// </summary>
    private async Task WaitForDeletionAsync(ByteString predecessor, long revision)
    {
        using WatchStream stream = _queue.Watch(revision, user: null, new() { Key = Key }, new() { Key = predecessor });
        while (await _queue.NextEventsAsync(stream).ConfigureAwait(false) is { } events)
        {
            if (events.Any(change => change.Change.IsDelete))
            {
                return;
            }
        }
    }

    /// <summary>
    /// Cleans up after a failed call, so that its key does not block the queue. If this call has granted the lease, the client
    /// never learned its id, so the whole lease is revoked. If the lease is the client's, only the key is removed, and only if no
    /// other call at this member still uses it.
    /// </summary>
    private async Task WithdrawAsync()
    {
        AbandonedLockKey? abandoned = _table.Leave(Key, _entry);
        if (_hasGrantedLease)
        {
            await CleanUpAsync(new() { LeaseRevoke = new LeaseRevokeRequest { ID = Lease } }).ConfigureAwait(false);
        }
        else if (abandoned is not null && Member.Leases.Exists(Lease))
        {
            await CleanUpAsync(new() { Txn = abandoned.Removal(_queue, Key) }).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Proposes a request as root, because the caller's token may have expired while the call waited for the lock.
    /// </summary>
    private async ValueTask<object> ProposeAsRootAsync(InternalRaftRequest request, IQueuedCall? call) =>
        await Member.ProposeAsync(new(request) { Header = Member.Auth.HeaderOfRoot() }, call, default).ConfigureAwait(false);

    private async Task CleanUpAsync(InternalRaftRequest request)
    {
        try
        {
            var cleanUp = new CleanUp(_services, Member.Options.Time.GetTimestamp());
            await RetryAsync(async () => await ProposeAsRootAsync(request, cleanUp).ConfigureAwait(false)).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            // The clean-up has failed, for example because this member has no quorum. If the key still exists, it stays until the
            // client deletes it or its lease ends.
        }
    }

    /// <summary>
    /// Repeats a step that has failed because of a change of leader, a change of users or roles, or an overload. It gives up
    /// after the request timeout, because this member may be cut off, and the client should then try another one.
    /// </summary>
    private async Task RetryAsync(Func<ValueTask> step)
    {
        MemberOptions options = Member.Options;
        long start = options.Time.GetTimestamp();
        while (true)
        {
            try
            {
                await step().ConfigureAwait(false);
                return;
            }
            catch (EtcdException error) when (options.Time.GetElapsedTime(start) < options.RequestTimeout
                && error.Kind is EtcdErrorKind.LeaderChanged or EtcdErrorKind.TimedOutDueToLeaderFailure
                    or EtcdErrorKind.AuthOldRevision or EtcdErrorKind.UserNameEmpty or EtcdErrorKind.TooManyRequests)
            {
                await Task.Delay(options.HeartbeatInterval, options.Time).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Stands in for the client's call in a clean-up proposal, which must outlive that call. It counts as cancelled only if the
    /// member is stopping and still has no leader after three election timeouts, because the whole cluster may be stopping.
    /// </summary>
    private sealed class CleanUp(ServiceContext services, long start) : IQueuedCall
    {
        public Account? Account => null;

        public bool IsCancelled => services.Stopping.IsCancellationRequested && services.Member.LeaderId == 0
            && services.Member.Options.Time.GetElapsedTime(start) > 3 * services.Member.Options.ElectionTimeout;
    }
}
