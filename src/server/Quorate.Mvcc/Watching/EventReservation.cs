using Quorate.Fairness;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// The charge in the memory budget for events that several streams share. The events are charged once, to the account of the
/// first holder, and the charge ends when the last holder leaves. It is thread-safe.
/// </summary>
internal sealed class EventReservation
{
    /// <summary>
    /// Events up to this total size in bytes get no <c>EventReservation</c>. Each queue that holds them counts them as part of
    /// its own size.
    /// </summary>
    public const int SmallSize = 4096;

    private readonly Lock _lock = new();
    private readonly Dictionary<object, int> _holders = [];
    private readonly Reservation _reservation;

    private EventReservation(Account account, object holder)
    {
        _reservation = account.ReserveQueued(Evict);
        _holders[holder] = 1;
    }

    public long Bytes => _reservation.Bytes;

    public Reservation Reservation => _reservation;

    /// <summary>Reserves memory for events, with their first holder. Returns null if the budget has no room now.</summary>
    /// <param name="holder">
    /// The object that keeps the events. If it is an output queue, an eviction calls its <see cref="WatchStreamSendQueue.Lose"/>.
    /// </param>
    public static EventReservation? TryReserve(Account account, object holder, long bytes)
    {
        var memory = new EventReservation(account, holder);
        return memory._reservation.TryAdd(Math.Min(bytes, account.Budget.LargestQueue)) ? memory : null;
    }

    /// <summary>
    /// Adds a holder, which must leave as often as it joins. Returns false if the charge has already ended, because it was
    /// evicted or its last holder has left.
    /// </summary>
    public bool TryJoin(object holder)
    {
        lock (_lock)
        {
            if (_reservation.HasEnded)
            {
                return false;
            }

            _holders[holder] = _holders.GetValueOrDefault(holder) + 1;
            return true;
        }
    }

    public void Leave(object holder)
    {
        lock (_lock)
        {
            if (--_holders[holder] == 0 && _holders.Remove(holder) && _holders.Count == 0)
            {
                _reservation.Dispose();
            }
        }
    }

    /// <summary>Reduces the reservation to this size in bytes, and returns the rest to the budget.</summary>
    public void ShrinkTo(long bytes) => _reservation.Remove(Math.Max(0, Bytes - bytes));

    /// <summary>
    /// Tells the memory budget that a client has received a part of the events, so that they do not count as stalled.
    /// </summary>
    public void Touch() => _reservation.Touch();

    private void Evict()
    {
        WatchStreamSendQueue[] queues;
        lock (_lock)
        {
            queues = [.. _holders.Keys.OfType<WatchStreamSendQueue>()];
        }

        foreach (WatchStreamSendQueue queue in queues)
        {
            queue.Lose(this);
        }
    }
}
