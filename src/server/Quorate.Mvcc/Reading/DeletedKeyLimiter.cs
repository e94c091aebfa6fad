using Quorate.Fairness;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// Limits the memory that the events of large deletions keep. They refer to the keys of packed runs (see
/// <see cref="TombstoneList"/>), so a run that the index replaces stays in memory beside its copy. While the member itself is
/// working on the events, packing waits for them. Once they wait for a client, which may take any time, packing continues, and
/// the events are evicted if the replaced runs no longer fit. It is thread-safe.
/// </summary>
internal sealed class DeletedKeyLimiter
{
    private readonly Lock _gate = new();
    private readonly Dictionary<Reservation, (long Bytes, IndexGarbageTotals Garbage)> _queued = [];
    private long _bytesInTransit;
    private volatile bool _hasQueued;

    /// <summary>The bytes of the index that are kept by events which have not reached the queues of their clients.</summary>
    public long BytesInTransit => Volatile.Read(ref _bytesInTransit);

    /// <summary>Whether <see cref="Enforce"/> has anything to check.</summary>
    public bool HasQueued => _hasQueued;

    /// <param name="bytes">Negative to take back an earlier call.</param>
    public void AddInTransit(long bytes)
    {
        if (bytes != 0)
        {
            Interlocked.Add(ref _bytesInTransit, bytes);
        }
    }

    /// <summary>Tracks events that wait for clients, until their charge in the memory budget ends.</summary>
    /// <param name="bytes">The bytes of the index that they refer to.</param>
    /// <param name="garbage">The totals of the view in which their keys were found.</param>
    public void AddQueued(Reservation events, long bytes, IndexGarbageTotals garbage)
    {
        lock (_gate)
        {
            _queued[events] = (bytes, garbage);
            _hasQueued = true;
        }
    }

    /// <summary>
    /// Evicts events, the largest first, until the replaced keys that they keep are within a limit in bytes. The caller must hold
    /// no lock.
    /// </summary>
    public void Enforce(KeyIndexView newest, long limit)
    {
        List<(Reservation Events, long Bytes)> holders = [];
        long mostReplaced = 0;
        lock (_gate)
        {
            foreach ((Reservation events, (long bytes, IndexGarbageTotals garbage)) in _queued)
            {
                if (events.HasEnded)
                {
                    _queued.Remove(events);
                    continue;
                }

                long replaced = garbage.Source == newest.Garbage.Source ? newest.Garbage.Keys - garbage.Keys : bytes;
                holders.Add((events, Math.Min(bytes, replaced)));
                mostReplaced = Math.Max(mostReplaced, replaced);
            }

            _hasQueued = _queued.Count > 0;
        }

        // The events of several callers may share runs, so together they keep no more than the index has replaced.
        if (mostReplaced <= limit)
        {
            return;
        }

        long kept = holders.Sum(holder => holder.Bytes);
        foreach ((Reservation events, long bytes) in holders.OrderByDescending(holder => holder.Bytes))
        {
            if (kept > limit)
            {
                events.Evict!();
                kept -= bytes;
            }
        }
    }
}
