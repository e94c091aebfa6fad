using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Requests;

namespace Quorate.Replication.Upkeep;

/// <summary>On the leader, revokes expired leases.</summary>
/// <remarks>
/// A lease is revoked only by the leader that saw it expire, and only in that same term. Within the term, an expired lease cannot
/// be renewed, so the decision stays true. In a later term it does not: every new leader starts the TTLs anew, and may
/// acknowledge renewals. A revocation that was forwarded to that leader would delete the keys of a holder whose lease is valid. A
/// revocation that is already in the log does no such harm, because the next leader applies or overwrites it before it renews any
/// lease.
/// </remarks>
internal sealed class LeaseExpiry(MemberContext local, ReplicatedState stores, Proposer proposer, ReadBarrier reads)
{
    private const int ExpiriesAtOnce = 500;

    private static readonly TimeSpan s_expireAgain = TimeSpan.FromSeconds(3);

    private Task _revoking = Task.CompletedTask;

    public void RevokeExpired()
    {
        if (_revoking.IsCompleted)
        {
            _revoking = RevokeAllAsync(local.State.Term);
            local.Supervisor.Observe("lease-expiry", _revoking);
        }
    }

    /// <summary>
    /// Revokes expired leases in batches, until none is left. They take turns with the writes of clients, so no other limit on
    /// their rate is needed.
    /// </summary>
    private async Task RevokeAllAsync(ulong term)
    {
        bool isFull = true;
        while (isFull && local.State.Term == term && stores.Leases.DequeueExpired(ExpiriesAtOnce, s_expireAgain) is [_, ..] ids)
        {
            try
            {
                // After a pause of the process, a new leader may have renewed the leases. So confirm the leadership, and propose
                // only in the term in which they were found expired (spec 08 §21, B-36).
                await reads.WaitAsync(local.Ending).ConfigureAwait(false);
            }
            catch (Exception error) when (error is EtcdException or OperationCanceledException)
            {
                return;
            }

            local.Options.Metrics.ExpiredLeases.Add(ids.Count);
            await Task.WhenAll(ids.Select(id => proposer.TryProposeAsync(
                new InternalRaftRequest { LeaseRevoke = new LeaseRevokeRequest { ID = id }, Header = stores.Auth.HeaderOfRoot() },
                term))).ConfigureAwait(false);
            isFull = ids.Count == ExpiriesAtOnce;
        }
    }
}
