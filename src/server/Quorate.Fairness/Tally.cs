namespace Quorate.Fairness;

/// <summary>
/// A number of bytes that changes often, such as those of a connection's calls or of a queue. The budget follows it in steps, so
/// most changes do not take its lock, and small calls and messages pass however short memory is.
/// </summary>
/// <remarks><see cref="TryGrowTo"/>, <see cref="ShrinkTo"/> and <see cref="Clear"/> need the lock of their queue.</remarks>
/// <param name="counted">An empty reservation, for the part of the sum that the budget counts.</param>
/// <param name="step">The budget counts up to twice this many bytes less than the sum.</param>
internal sealed class Tally(Reservation counted, int step)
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

    /// <summary>Counts a queue of this size, up to <see cref="MemoryBudget.LargestQueue"/>. False if memory is short.</summary>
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
