namespace Quorate.Fairness;

/// <summary>
/// Keeps a reservation as large as a queue whose size changes often. It asks the budget only for large steps, and not at all for
/// a short queue, so small messages pass even when memory is short. The lock of the queue must guard it.
/// </summary>
/// <param name="evict">Must empty the queue and call <see cref="Clear"/>. Null if the queue cannot be taken away.</param>
internal sealed class QueueReservation(Account account, Action? evict)
{
    private const long Uncounted = 4 * 1024;
    private const long Step = 16 * 1024;

    private Reservation? _reservation;
    private long _reserved;

    /// <summary>
    /// Makes room for a queue of this size in bytes; returns false if memory is short. No queue counts as more than half of what
    /// queues may take, so that a single huge message does not wait for ever.
    /// </summary>
    public bool TryGrowTo(long bytes)
    {
        long missing = Math.Min(bytes - Uncounted, account.Budget.QueueLimit / 2) - _reserved;
        if (missing <= 0)
        {
            return true;
        }

        missing = Math.Max(missing, Step);
        bool fits = (_reservation ??= account.ReserveQueued(evict)).TryAdd(missing);
        _reserved += fits ? missing : 0;
        return fits;
    }

    /// <summary>Gives back what a queue of this size in bytes does not need.</summary>
    public void ShrinkTo(long bytes)
    {
        long spare = _reserved - bytes;
        if (spare > Step || (spare > 0 && bytes == 0))
        {
            _reservation!.Remove(spare);
            _reserved = bytes;
        }
    }

    /// <summary>Records that the client has received a part of the queue. It needs no lock.</summary>
    public void Touch() => _reservation?.Touch();

    /// <summary>Gives everything back. The queue may grow again afterwards, even if it was evicted.</summary>
    public void Clear()
    {
        _reservation?.Dispose();
        (_reservation, _reserved) = (null, 0);
    }
}
