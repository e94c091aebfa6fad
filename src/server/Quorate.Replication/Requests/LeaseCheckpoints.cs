using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Replication.Context;

namespace Quorate.Replication.Requests;

/// <summary>
/// Writes the remaining time of long leases to the Raft log, so that the next leader does not start their TTL anew. A renewal
/// clears this checkpoint (spec 02 §11.3).
/// </summary>
/// <remarks>
/// A renewal is acknowledged only when no checkpoint from before it can remain in force. Otherwise the next leader would take the
/// shorter time of that checkpoint, and end the lease while its holder relies on the renewal. So if the lease has a checkpoint,
/// or one may be on its way, the renewal waits until an entry that clears it has been applied. All these entries are restricted
/// to the leader's term, so none can arrive late through another leader.
/// </remarks>
internal sealed class LeaseCheckpoints(MemberContext local, Lessor leases, Proposer proposer)
{
    private const int MaxInEntry = 1000;

    private readonly TimeSpan _interval = local.Options.LeaseCheckpointInterval;

    /// <summary>
    /// Held from reading the remaining times until their checkpoint is queued, and while a clearing entry is queued. So a
    /// checkpoint with times from before a renewal always enters the log before the entry that clears it.
    /// </summary>
    private readonly Lock _lock = new();

    private (ulong Term, Task<bool>? IsApplied) _newest;

    public void Propose(ulong term)
    {
        lock (_lock)
        {
            foreach ((long, long)[] part in leases.DequeueCheckpoints(_interval).Chunk(MaxInEntry))
            {
                _newest = (term, ProposeAsync(part, term));
            }
        }
    }

    /// <summary>Ensures that no checkpoint can undo the renewal that was just made. Returns false if that failed.</summary>
    public Task<bool> TryClearAsync(long id, long ttl, ulong term)
    {
        lock (_lock)
        {
            return MustClear(id, ttl, term) ? ProposeAsync([(id, 0)], term) : Task.FromResult(true);
        }
    }

    /// <summary>Whether a checkpoint could undo the renewal that was just made.</summary>
    public bool MustClear(long id, long ttl, ulong term)
    {
        lock (_lock)
        {
            // The local state may not show every checkpoint. The newest one may not be applied yet. And until this leader has
            // applied a checkpoint that it proposed in this term, other members may remember one that it has lost in a restart.
            // Neither doubt concerns a lease whose TTL is within the checkpoint interval, because such a lease gets no
            // checkpoints.
            bool isInDoubt = local.Options.LeaseCheckpoint && ttl > _interval.TotalSeconds
                && !(_newest.Term == term && _newest.IsApplied is { IsCompletedSuccessfully: true, Result: true });
            return isInDoubt || leases.HasCheckpoint(id);
        }
    }

    private Task<bool> ProposeAsync((long Id, long Remaining)[] part, ulong term)
    {
        var request = new LeaseCheckpointRequest();
        request.Checkpoints.AddRange(part.Select(lease => new LeaseCheckpoint { ID = lease.Id, RemainingTTL = lease.Remaining }));
        return proposer.TryProposeAsync(new InternalRaftRequest { LeaseCheckpoint = request }, term);
    }
}
