using System.Runtime.CompilerServices;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Client.Leasing;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// A key that is attached to the lease of a session, for a lock, a leadership or a registration. Other clients can delete the key
/// while the lease lives, so its holder watches it.
/// </summary>
/// <remarks>
/// <para>
/// A request that timed out may still be applied at any later time. Such a late request must never undo a newer one. So a put
/// requires the modification revision that it is meant to replace, and a deletion requires the creation revision of the key that
/// it is meant to delete. Revisions only grow, so once the key has moved on, every delayed copy fails its condition. For the same
/// reason these requests can be retried like reads.
/// </para>
/// <para>
/// The exception is a put that creates the key. Its condition, that the key is missing, becomes true again after a deletion.
/// <c>MayReturn</c> records that risk, and the name of such a lock key is not used again.
/// </para>
/// </remarks>
internal sealed class LeasedKey(EtcdSession session, EtcdBytes key)
{
    /// <summary>
    /// A put fails with a transient error after this many attempts have each found the key changed by somebody else.
    /// </summary>
    private const int MostConflicts = 10;

    private readonly SemaphoreSlim _writing = new(1, 1);
    private long _modRevision;

    /// <summary>
    /// The revision of the last put that succeeded. If the key has an older modification revision, the cluster was restored from
    /// a snapshot.
    /// </summary>
    private long _lastPut;

    public EtcdSession Session => session;

    /// <summary>
    /// The creation revision of the key, as of the last put that succeeded or found the key attached to this session's lease; 0
    /// before that.
    /// </summary>
    public long CreateRevision { get; private set; }

    /// <summary>
    /// Whether any request to create the key has ended with an unknown outcome, such as a timeout, and so may still be applied.
    /// Its condition cannot stop it after the key was deleted, because a deleted key looks like one that never existed. So the
    /// key can reappear for as long as the lease lives.
    /// </summary>
    public bool MayReturn { get; private set; }

    /// <summary>
    /// Whether a write of this object may have been applied, so that the key may exist. It is false until a request has ended in
    /// any other way than a refusal without an effect, and then stays true.
    /// </summary>
    public bool MayExist { get; private set; }

    private EtcdClient Client => session.Client;

    /// <summary>Whether a pair is the key that this object has put, and is still attached to the lease.</summary>
    public bool IsOwn(EtcdPair? pair) => pair?.CreateRevision == CreateRevision && pair.Lease == session.LeaseId;

    /// <summary>Puts a value. When the method has returned, no earlier put of this object can replace that value.</summary>
    /// <param name="mayReplace">Decides whether to replace a key that changed. Its argument is null if there is no key.</param>
    /// <param name="read">A read to do in the same transaction; null for none.</param>
    /// <returns>
    /// The result of the transaction, whose second response is that of <c>read</c>; null if <c>mayReplace</c> returned false.
    /// </returns>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<TxnResponse?> PutAsync(EtcdBytes value, Func<EtcdPair?, bool> mayReplace, RangeRequest? read,
        CancellationToken cancellation)
    {
        RequestOp[] reads = read is null ? [] : [new() { RequestRange = read }];
        await _writing.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            (long modified, long created) = (_modRevision, CreateRevision);
            for (int conflicts = 0; conflicts < MostConflicts; conflicts++)
            {
                var put = new TxnRequest
                {
                    Compare = { Condition.ModRevision(key, Comparison.Equal, modified).Wire },
                    Success = { Operation.Put(key, value, session.LeaseId).Wire, reads },
                    Failure = { new RequestOp { RequestRange = new() { Key = key.Wire } }, reads },
                };
                TxnResponse result = await CommitAsync(put, creates: modified == 0, cancellation).ConfigureAwait(false);
                if (result.Succeeded)
                {
                    (_modRevision, CreateRevision) = (result.Header.Revision, modified == 0 ? result.Header.Revision : created);
                    Volatile.Write(ref _lastPut, _modRevision);
                    return result;
                }

                EtcdPair? present = result.Responses[0].ResponseRange.Kvs is [var pair] ? EtcdClient.Pair(pair) : null;
                if (!mayReplace(present))
                {
                    return null;
                }

                (modified, created) = (present?.ModRevision ?? 0, present?.CreateRevision ?? 0);
                if (present?.Lease == session.LeaseId)
                {
                    (_modRevision, CreateRevision) = (modified, created);
                    if (present.Value.Span.SequenceEqual(value.Memory.Span))
                    {
                        // The key already has this lease and this value, so the put counts as done. Usually an earlier attempt
                        // has succeeded, and only its response was lost.
                        Volatile.Write(ref _lastPut, modified);
                        return result;
                    }
                }
            }

            throw new EtcdException(StatusCode.Aborted, $"another client keeps changing the key {key}") { IsTransient = true };
        }
        finally
        {
            _writing.Release();
        }
    }

    /// <summary>
    /// Deletes the key. The request requires the key's creation revision, so a delayed copy cannot delete a later key with the
    /// same name. If that revision is not known, the key is read first, and left alone unless it has this session's lease.
    /// </summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public async ValueTask DeleteAsync(CancellationToken cancellation)
    {
        long created = CreateRevision;
        if (created == 0)
        {
            EtcdPair? present = await Client.GetAsync(key, cancellation).ConfigureAwait(false);
            if (present?.Lease != session.LeaseId)
            {
                return;
            }

            created = present.CreateRevision;
        }

        var delete = new TxnRequest
        {
            Compare = { Condition.CreateRevision(key, Comparison.Equal, created).Wire },
            Success = { Operation.Delete(key).Wire },
        };
        await CommitAsync(delete, creates: false, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Waits until the key is in a certain state, or a restore has undone its last put. Outages do not end the wait.
    /// </summary>
    /// <param name="isReached">Tests a state of the key. Its argument is null if there is no key.</param>
    public async Task WaitUntilAsync(Func<EtcdPair?, bool> isReached, CancellationToken cancellation)
    {
        var backoff = new Backoff(Client.Options.TimeProvider);
        while (true)
        {
            try
            {
                long lastPut = Volatile.Read(ref _lastPut);
                RangeResult read = await Client.RangeAsync(key, new RangeOptions(), cancellation).ConfigureAwait(false);
                EtcdPair? pair = read.Pairs.Count > 0 ? read.Pairs[0] : null;
                if (isReached(pair) || pair?.ModRevision < lastPut
                    || await WatchAsync([key], read.Revision, isReached, cancellation).ConfigureAwait(false))
                {
                    return;
                }
            }
            catch (EtcdException error) when (error.IsTransient || error.RetryAfter is not null)
            {
                await backoff.PauseAsync(cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Returns true when one of the keys has an awaited change after the revision. Returns false if the caller should read the
    /// keys again: after a compaction or an interruption, and after one time to live of the lease, because a watch can miss what
    /// happens at a member that hangs or in a restore.
    /// </summary>
    /// <param name="isAwaited">Tests the pair after a change. Its argument is null for a deletion.</param>
    public async Task<bool> WatchAsync(SortedSet<EtcdBytes> keys, long revision, Func<EtcdPair?, bool> isAwaited,
        CancellationToken cancellation)
    {
        KeyRange range = keys.Count == 1 ? keys.Min : KeyRange.Between(keys.Min, (byte[])[.. keys.Max.Memory.Span, 0]);
        using var limit = new CancellationTokenSource(session.Lease.Ttl, Client.Options.TimeProvider);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, limit.Token);
        try
        {
            var options = new WatchOptions { StartRevision = revision + 1 };
            await foreach (WatchBatch batch in Client.FollowAsync(range, options, either.Token).ConfigureAwait(false))
            {
                if (batch.Events.Any(change => keys.Contains(change.Pair.Key) && isAwaited(change.IsDelete ? null : change.Pair)))
                {
                    return true;
                }
            }
        }
        catch (Exception error) when (error is EtcdCompactedException or OperationCanceledException)
        {
            cancellation.ThrowIfCancellationRequested();
        }

        return false;
    }

    /// <param name="creates">The transaction creates the key if it does not exist.</param>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<TxnResponse> CommitAsync(TxnRequest transaction, bool creates, CancellationToken cancellation)
    {
        List<Task> attempts = [];
        try
        {
            TxnResponse response = await Client.CallAsync(transaction, (calls, options, request) =>
            {
                AsyncUnaryCall<TxnResponse> call = EtcdClient.StartTxn(calls, options, request);
                attempts.Add(call.ResponseAsync);
                return call;
            }, isRead: true, cancellation).ConfigureAwait(false);
            Client.Connection.Advance(response.Header.Revision);
            return response;
        }
        finally
        {
            MayExist |= !attempts.TrueForAll(WasRefused);
            MayReturn |= creates && !attempts.TrueForAll(IsSettled);
        }
    }

    private static bool WasRefused(Task attempt) =>
        attempt.Exception?.InnerException is RpcException error && error.Is(ErrorTraits.Refused);

    private static bool IsSettled(Task attempt) => attempt.IsCompletedSuccessfully
        || (attempt.Exception?.InnerException is RpcException error && error.Is(ErrorTraits.Settled));
}
