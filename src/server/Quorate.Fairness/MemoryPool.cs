namespace Quorate.Fairness;

/// <summary>
/// Shares a number of bytes among callers by one rule: a caller gets more only if a quarter of what it then holds stays free in
/// the pool. So a lone caller can take most of the pool, and there is always room for one that holds less (Choudhury and Hahne,
/// "Dynamic queue length thresholds for shared-memory packet switches", 1998). Only reservations that have stalled are evicted.
/// It is thread-safe.
/// </summary>
/// <param name="capacity">Returns the current size of the pool in bytes.</param>
internal sealed class MemoryPool(Func<long> capacity, TimeProvider time)
{
    private readonly Lock _gate = new();

    /// <summary>The reservations that can be evicted. The first has made no progress for the longest time.</summary>
    private readonly LinkedList<Reservation> _evictable = [];
    private long _used;
    private long _shortages;

    /// <summary>The size of all reservations in bytes.</summary>
    public long Used => Volatile.Read(ref _used);

    /// <summary>How often a reservation was evicted or could not grow.</summary>
    public long Shortages => Volatile.Read(ref _shortages);

    /// <summary>
    /// Adds a number of bytes, which may be negative or 0, to a reservation, and records its progress. Returns false if the
    /// reservation has ended, or if there is no room for its growth.
    /// </summary>
    /// <param name="headroom">The bytes of the pool's capacity that this growth may not use.</param>
    public bool TryChange(Reservation reservation, long bytes, long headroom = 0)
    {
        lock (_gate)
        {
            if (reservation.HasEnded || (bytes > 0 && !TryMakeRoom(reservation, bytes, capacity() - headroom)))
            {
                return false;
            }

            Resize(reservation, Math.Max(0, reservation.Bytes + bytes));
            return true;
        }
    }

    public bool HasStalled(Reservation reservation) => time.GetElapsedTime(reservation.Progressed) >= MemoryBudget.StallTime;

    public void End(Reservation reservation)
    {
        lock (_gate)
        {
            Resize(reservation, 0);
            reservation.HasEnded = true;
        }
    }

    private bool TryMakeRoom(Reservation asking, long bytes, long limit)
    {
        while (_used + asking.Owner.SpaceFor(bytes) > limit)
        {
            _shortages++;
            Reservation? oldest = (_evictable.First == asking.Place ? asking.Place.Next : _evictable.First)?.Value;
            bool canEverFit = (asking.Bytes + bytes) * 5 / 4 <= limit;
            if (!canEverFit || oldest is null || !HasStalled(oldest))
            {
                return false;
            }

            Resize(oldest, 0);
            oldest.HasEnded = true;

            // Run the eviction on the thread pool, because the thread that asks for memory may hold a lock that the eviction
            // needs.
            ThreadPool.UnsafeQueueUserWorkItem(static evict => evict(), oldest.Evict!, preferLocal: false);
        }

        return true;
    }

    private void Resize(Reservation reservation, long bytes)
    {
        _used += bytes - reservation.Bytes;
        reservation.Owner.Bytes += bytes - reservation.Bytes;
        reservation.Bytes = bytes;
        if (reservation.Evict is null)
        {
            return;
        }

        reservation.Progressed = time.GetTimestamp();
        reservation.Place.List?.Remove(reservation.Place);
        if (bytes > 0)
        {
            _evictable.AddLast(reservation.Place);
        }
    }
}
