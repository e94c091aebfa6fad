using Quorate.Mvcc.Leasing;
using Quorate.Protocol;

namespace Quorate.Replication.Requests;

/// <summary>Logs the remaining time of long leases for the next leader, and clears it at a renewal (spec 02 §11.3).</summary>
internal sealed class LeaseCheckpoints(MemberContext local, Lessor leases, Proposer proposer)
{
    private const int MaxInEntry = 1000;

    private readonly TimeSpan _interval = local.Options.LeaseCheckpointInterval;

    /// <summary>Makes a checkpoint from before a renewal enter the log before the entry that clears it.</summary>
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
            // A checkpoint may be in flight. Before the first of a term, peers may have one that this member lost in a restart.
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
