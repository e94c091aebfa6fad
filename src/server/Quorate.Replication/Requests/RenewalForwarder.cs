using Quorate.Protocol;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Requests;

/// <summary>
/// Sends the renewals of all clients of a follower to the leader. Those that arrive while requests are in flight share the next
/// <see cref="RenewalBatch"/>. Any thread may use it.
/// </summary>
internal sealed class RenewalForwarder(MemberContext local)
{
    /// <summary>
    /// The number of batches that may be in flight at once. It is more than one, so that a stuck connection does not stop all
    /// renewals.
    /// </summary>
    private const int MaxSenders = 2;

    private readonly LeaderLocator _leader = new(local);
    private readonly Lock _lock = new();
    private readonly Queue<Renewal> _waiting = [];
    private int _senders;
    private ulong _termWithoutBatches;

    /// <summary>
    /// Whether renewals can be forwarded in batches. They cannot if this member is the leader or is stopping, or if the leader of
    /// this term has turned out not to support batches, like etcd and older releases of Quorate.
    /// </summary>
    public bool IsAvailable =>
        !local.IsLeader && !local.Ending.IsCancellationRequested && Volatile.Read(ref _termWithoutBatches) != local.State.Term;

    /// <summary>
    /// Renews a lease as part of a batch, and returns its TTL in seconds. If it returns <see cref="RenewalBatch.Undecided"/>, the
    /// caller must renew the lease by a request of its own.
    /// </summary>
    public async Task<long> RenewAsync(long id, CancellationToken cancellation)
    {
        var renewal = new Renewal(id);
        bool isSender;
        lock (_lock)
        {
            _waiting.Enqueue(renewal);
            isSender = _senders < MaxSenders;
            _senders += isSender ? 1 : 0;
        }

        if (isSender)
        {
            local.Supervisor.Observe("renewals", SendAllAsync());
        }

        try
        {
            return await renewal.Task.WaitAsync(local.Options.RequestTimeout, local.Options.Time, cancellation)
                .ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw local.LeaderId == 0 ? EtcdErrors.NoLeader : EtcdErrors.TimedOut;
        }
        finally
        {
            // Mark the renewal as finished, so that it is not sent later and does not extend the lease of a client that has left.
            renewal.TrySetResult(RenewalBatch.Undecided);
        }
    }

    private async Task SendAllAsync()
    {
        List<Renewal> batch = [];
        try
        {
            while (Refill(batch))
            {
                CancellationToken nextLeader = local.NextLeader;
                if (await TrySendAsync([.. batch.Select(each => each.Id)], nextLeader).ConfigureAwait(false) is not { } ttls)
                {
                    await _leader.PauseAsync(nextLeader, CancellationToken.None).ConfigureAwait(false);
                    continue;
                }

                for (int index = 0; index < ttls.Length; index++)
                {
                    batch[index].TrySetResult(ttls[index]);
                }
            }
        }
        catch
        {
            lock (_lock)
            {
                _senders--;
            }

            batch.ForEach(each => each.TrySetResult(RenewalBatch.Undecided));
            throw;
        }
    }

    /// <summary>
    /// Removes the finished renewals from a batch, and fills it with waiting ones. If it is empty then, this gives up the
    /// caller's place among the senders and returns false.
    /// </summary>
    private bool Refill(List<Renewal> batch)
    {
        batch.RemoveAll(each => each.Task.IsCompleted);
        lock (_lock)
        {
            while (_waiting.TryPeek(out Renewal? next) && (next.Task.IsCompleted || batch.Count < RenewalBatch.MaxLeases))
            {
                if (!_waiting.Dequeue().Task.IsCompleted)
                {
                    batch.Add(next);
                }
            }

            _senders -= batch.Count == 0 ? 1 : 0;
            return batch.Count > 0;
        }
    }

    /// <summary>
    /// Sends one batch, and returns the TTL of each lease; null if the attempt must be repeated. If batches cannot be used, all
    /// TTLs are 0, which is <see cref="RenewalBatch.Undecided"/>.
    /// </summary>
    private async Task<long[]?> TrySendAsync(long[] ids, CancellationToken nextLeader)
    {
        ulong term = local.State.Term;
        if (!IsAvailable)
        {
            return new long[ids.Length];
        }

        if (!local.Cluster.Members.TryGetValue(local.LeaderId, out ClusterMember? leader))
        {
            return null;
        }

        try
        {
            using var limit = new CancellationTokenSource(local.Options.RequestTimeout, local.Options.Time);
            using var any = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, local.Ending, nextLeader);
            byte[]? body = await local.Transport.PostLeaseAsync(leader, RenewalBatch.Path, RenewalBatch.Encode(ids), any.Token)
                .ConfigureAwait(false);
            if (RenewalBatch.Decode(body) is { } ttls && ttls.Length == ids.Length)
            {
                return ttls;
            }

            Volatile.Write(ref _termWithoutBatches, term);
            return new long[ids.Length];
        }
        catch (Exception error) when (error is HttpRequestException or IOException or EtcdException or OperationCanceledException)
        {
            return null;
        }
    }

    private sealed class Renewal(long id) : TaskCompletionSource<long>
    {
        public long Id => id;
    }
}
