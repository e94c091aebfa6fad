namespace Quorate.Fairness;

/// <summary>
/// Counts a number of bytes that changes often, such as those of a connection's calls or of a queue. It updates its reservation
/// in the budget only in coarse steps. So most changes do not take the budget's lock, and small calls and messages succeed
/// however short memory is.
/// </summary>
/// <remarks>
/// The caller of <see cref="TryGrowTo"/>, <see cref="ShrinkTo"/> and <see cref="Clear"/> must hold the lock of the queue that is
/// counted.
/// </remarks>
/// <param name="counted">An empty reservation, for the part of the sum that the budget counts.</param>
/// <param name="step">In bytes. The sum may exceed the reservation by up to twice this much.</param>
internal sealed class BudgetedByteCounter(Reservation counted, int step)
{
    private readonly Lock _gate = new();
    private long _sum;

    private long Sum => Volatile.Read(ref _sum);

    /// <inheritdoc cref="Reservation.TryAdd"/>
    public bool TryAdd(long bytes, long headroom = 0)
    {
        if (Interlocked.Add(ref _sum, bytes) <= counted.Bytes + (2 * step))
        {
            return true;
        }

        lock (_gate)
        {
            if (counted.TryAdd(Math.Max(0, Sum - step - counted.Bytes), headroom))
            {
                return true;
            }
        }

        Remove(bytes);
        return false;
    }

    public void Remove(long bytes)
    {
        if (Interlocked.Add(ref _sum, -bytes) >= counted.Bytes)
        {
            return;
        }

        lock (_gate)
        {
            counted.TryAdd(Math.Min(0, Math.Max(0, Sum - step) - counted.Bytes));
        }
    }

    /// <summary>
    /// Raises the count to the new size of the queue, but not beyond <see cref="MemoryBudget.LargestQueue"/>. Returns false if
    /// memory is short.
    /// </summary>
    public bool TryGrowTo(long bytes) => TryAdd(Math.Max(0, Math.Min(bytes, counted.Owner.Budget.LargestQueue) - Sum));

    public void ShrinkTo(long bytes) => Remove(Math.Max(0, Sum - bytes));

    /// <inheritdoc cref="Reservation.Touch"/>
    public void Touch()
    {
        if (counted.Bytes > 0)
        {
            counted.Touch();
        }
    }

    /// <summary>Gives everything back. The queue may grow again afterwards, even if it was evicted.</summary>
    public void Clear()
    {
        counted.Dispose();
        (counted, _sum) = (new Reservation(counted.Owner, counted.Evict), 0);
    }
}
