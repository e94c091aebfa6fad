using Quorate.Fairness;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc.Watching;

/// <summary>Events that stay in memory together, and that the budget counts once for all queues that hold them.</summary>
internal abstract class SharedEvents
{
    /// <summary>
    /// The approximate memory use in bytes. It may be too high, because a <c>SharedEventStorage</c> counts each event at its full
    /// size, even one that it stores compactly or has removed.
    /// </summary>
    public long Bytes { get; set; }

    /// <summary>The bytes of the key index that the deletions among the events keep in memory.</summary>
    public abstract long DeletedKeyBytes { get; }

    /// <summary>The totals of the index view in which the deleted keys were found.</summary>
    public abstract IndexGarbageTotals Garbage { get; }

    /// <summary>
    /// The most recent charge for these events in the memory budget, which may have ended; null if they were never charged.
    /// </summary>
    public EventReservation? Memory { get; set; }

    /// <summary>
    /// Adds a queue as a holder of the events, and charges them to the account unless they are charged already. Returns null if
    /// memory is short.
    /// </summary>
    public EventReservation? TryHold(Account account, WatchStreamSendQueue queue)
    {
        lock (this)
        {
            return Memory?.TryJoin(queue) == true ? Memory : Memory = EventReservation.TryReserve(account, queue, Bytes);
        }
    }
}
