using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client.Leasing;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client;

/// <summary>
/// An entry in the queue of sessions that wait for a lock or a leadership. Each session puts one key under the name. The session
/// whose key has the lowest creation revision holds the lock. etcd's clients in other languages use the same keys (spec 03 §7.1),
/// so all of them wait for each other. Tasks of the same session share its key and take turns (<see cref="LocalTurns"/>).
/// </summary>
internal sealed class LockQueueEntry
{
    private static readonly TimeSpan s_firstPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(2);

    private readonly EtcdSession _session;
    private readonly KeyRange _all;
    private readonly EtcdBytes _turn;
    private int _hasLeft;

    private LockQueueEntry(EtcdSession session, string name)
    {
        _session = session;
        _all = KeyRange.Prefix(name + "/");
        _turn = session.Client.FullKey(_all.First);
        long id = session.LeaseId;
        Key = id < 0 ? string.Create(CultureInfo.InvariantCulture, $"{name}/-{(ulong)-id:x}")
            : string.Create(CultureInfo.InvariantCulture, $"{name}/{id:x}");
    }

    public string Key { get; }

    /// <summary>The creation revision of the key; 0 if it is not known.</summary>
    public long Revision { get; private set; }

    /// <summary>The entry was the first in the queue when it was made, so there is nothing to wait for.</summary>
    public bool IsFirst { get; private set; }

    /// <summary>A condition that is true while the key exists and belongs to this entry.</summary>
    public Condition IsHeld => Condition.CreateRevision((EtcdBytes)Key, Comparison.Equal, Revision);

    private static EtcdException Expired => new(StatusCode.Unknown, "mutex: session is expired");

    /// <summary>Joins the queue. If the session already has a key there, it keeps its position and gets the new value.</summary>
    /// <param name="value">The value of the key, which other clients can read.</param>
    /// <param name="waits">If false, the method returns null instead of waiting for another task of the session.</param>
    /// <exception cref="EtcdException">The session was lost, or no member can be reached.</exception>
    public static async Task<LockQueueEntry?> EnterAsync(EtcdSession session, string name, EtcdBytes value, bool waits,
        CancellationToken cancellation)
    {
        var entry = new LockQueueEntry(session, name);
        if (!session.Turns.TryEnter(entry._turn))
        {
            if (!waits)
            {
                return null;
            }

            await entry.WaitForTurnAsync(cancellation).ConfigureAwait(false);
        }

        try
        {
            // The call is not cancelled by the caller: after a cancellation it would be unknown whether there is a key to delete.
            TxnResponse response = await session.Client.CallAsync(entry.ToPut(value), EtcdClient.StartTxn, isRead: true,
                session.Lost).ConfigureAwait(false);
            KeyValue? previous = response.Responses[0].ResponsePut.PrevKv;
            entry.Revision = previous?.CreateRevision ?? response.Header.Revision;
            entry.IsFirst = response.Responses[1].ResponseRange.Count == 1
                || (previous is not null && await entry.FindPreviousAsync(session.Lost).ConfigureAwait(false) is null);
            cancellation.ThrowIfCancellationRequested();
            return entry;
        }
        catch (Exception error)
        {
            await entry.LeaveAsync().ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
            throw error is OperationCanceledException ? Expired : error;
        }
    }

    /// <summary>
    /// Waits until the entry is the first in the queue. Outages do not end the wait while the session lives. If the wait fails,
    /// the entry leaves the queue.
    /// </summary>
    /// <exception cref="EtcdException">The session was lost.</exception>
    public async Task WaitAsync(CancellationToken cancellation)
    {
        try
        {
            using var both = CancellationTokenSource.CreateLinkedTokenSource(cancellation, _session.Lost);
            for (TimeSpan pause = s_firstPause; !await TryWaitAsync(both.Token).ConfigureAwait(false);)
            {
                await Task.Delay(pause, _session.Client.Options.TimeProvider, both.Token).ConfigureAwait(false);
                pause = Longer(pause);
            }
        }
        catch (Exception error) when (error is OperationCanceledException or EtcdException)
        {
            await LeaveAsync().ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
            if (_session.Lost.IsCancellationRequested)
            {
                throw Expired;
            }

            throw;
        }
    }

    /// <summary>
    /// Deletes the key. If no member can do that now, the method returns, and the deletion is tried again in the background for
    /// as long as the session lives.
    /// </summary>
    public Task LeaveAsync() => Interlocked.Exchange(ref _hasLeft, 1) == 0 ? DeleteAsync(s_firstPause) : Task.CompletedTask;

    private static TimeSpan Longer(TimeSpan pause) => pause * 2 < s_longestPause ? pause * 2 : s_longestPause;

    private async Task WaitForTurnAsync(CancellationToken cancellation)
    {
        using var both = CancellationTokenSource.CreateLinkedTokenSource(cancellation, _session.Lost);
        try
        {
            await _session.Turns.WaitAsync(_turn, both.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            cancellation.ThrowIfCancellationRequested();
            throw Expired;
        }
    }

    /// <summary>
    /// Puts the key and counts the keys in the queue. If there is only one, the lock is free, and one call was enough to get it.
    /// The request can be repeated safely: a second put leaves the creation revision as it is.
    /// </summary>
    private TxnRequest ToPut(EtcdBytes value) => new()
    {
        Success =
        {
            new RequestOp
            {
                RequestPut = new PutRequest
                {
                    Key = ByteString.CopyFromUtf8(Key),
                    Value = value.Wire,
                    Lease = _session.LeaseId,
                    PrevKv = true,
                },
            },
            new RequestOp { RequestRange = new RangeRequest { Key = _all.Key, RangeEnd = _all.End, CountOnly = true } },
        },
    };

    /// <summary>Returns false if a member failed and the caller should try again.</summary>
    private async Task<bool> TryWaitAsync(CancellationToken cancellation)
    {
        try
        {
            while (await FindPreviousAsync(cancellation).ConfigureAwait(false) is { } previous)
            {
                await WaitForDeletionAsync(previous.Key, previous.Revision, cancellation).ConfigureAwait(false);
            }

            EtcdPair? own = await _session.Client.GetAsync(Key, cancellation).ConfigureAwait(false);
            return own?.CreateRevision == Revision ? true : throw Expired;
        }
        catch (EtcdException error) when (error.IsTransient)
        {
            return false;
        }
    }

    /// <summary>Finds the entry directly in front of this one. Returns null if this one is the first.</summary>
    private async Task<(EtcdBytes Key, long Revision)?> FindPreviousAsync(CancellationToken cancellation)
    {
        var newest = new RangeOptions { SortBy = SortField.CreateRevision, Descending = true, Limit = 1, KeysOnly = true };
        RangeRequest request = newest.ToRequest(_all);
        request.MaxCreateRevision = Revision - 1;
        RangeResponse response = await _session.Client.CallAsync(request, EtcdClient.StartRange, isRead: true, cancellation)
            .ConfigureAwait(false);
        return response.Kvs.Count == 0 ? null : (EtcdBytes.Of(response.Kvs[0].Key), response.Header.Revision);
    }

    private async Task WaitForDeletionAsync(EtcdBytes key, long revision, CancellationToken cancellation)
    {
        var options = new WatchOptions { StartRevision = revision + 1, DeletesOnly = true };
        try
        {
            await foreach (WatchBatch batch in _session.Client.FollowAsync(key, options, cancellation).ConfigureAwait(false))
            {
                if (batch.Events.Count > 0)
                {
                    return;
                }
            }
        }
        catch (EtcdCompactedException)
        {
            // The deletion may be in the compacted history. The caller reads the queue again, which shows whether the key exists.
        }
    }

    private async Task DeleteAsync(TimeSpan pause)
    {
        if (_session.Lost.IsCancellationRequested)
        {
            // The cluster deletes the key together with the lease.
            _session.Turns.Leave(_turn);
            return;
        }

        // If the put failed, the key may exist all the same, with an unknown revision. It can only come from this entry.
        Condition isOwn = Revision == 0 ? Condition.Exists(Key) : IsHeld;
        var request = new TxnRequest
        {
            Compare = { isOwn.Wire },
            Success = { new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = isOwn.Wire.Key } } },
        };
        try
        {
            await _session.Client.CallAsync(request, EtcdClient.StartTxn, isRead: true, CancellationToken.None)
                .ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.IsTransient && !_session.Lost.IsCancellationRequested)
        {
            _ = DeleteLaterAsync(pause);
            return;
        }
        catch (Exception error) when (error is EtcdException or ObjectDisposedException)
        {
            // The user lacks the permission to delete the key, or the client is disposed. The key ends with the lease.
        }

        _session.Turns.Leave(_turn);
    }

    private async Task DeleteLaterAsync(TimeSpan pause)
    {
        await Task.Delay(pause, _session.Client.Options.TimeProvider, _session.Lost)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await DeleteAsync(Longer(pause)).ConfigureAwait(false);
    }
}
