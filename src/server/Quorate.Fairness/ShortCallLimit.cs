namespace Quorate.Fairness;

/// <summary>
/// Limits the memory of all short calls together. The budget does not see the first bytes of each connection (see
/// <see cref="Account.CountCalls"/>), which add up to more than the heap if thousands of clients call at once. It is thread-safe.
/// </summary>
/// <param name="room">Returns the bytes that the heap has for short calls.</param>
internal sealed class ShortCallLimit(Func<long> room)
{
    /// <summary>
    /// A connection that holds at most this many bytes, which suffice for a health check or a few small calls, may exceed the
    /// limit by half. So the clients that have caused a shortage are refused first.
    /// </summary>
    private const long SmallConnection = 12 << 10;

    /// <summary>
    /// The bytes that calls may always hold beyond those that the budget sees. So a few clients that fill the budget with
    /// large calls cannot stop the small calls of others.
    /// </summary>
    private const long LeastUnreserved = 4 << 20;

    private long _bytes;
    private long _budgeted;
    private long _refusals;

    public long Refusals => Volatile.Read(ref _refusals);

    /// <summary>Adds bytes of a call. If they exceed the limit, it returns false, and the caller must remove them.</summary>
    /// <param name="ofConnection">The bytes of all short calls of its connection, with the new ones.</param>
    public bool Add(long bytes, long ofConnection)
    {
        long sum = Interlocked.Add(ref _bytes, bytes);
        long budgeted = CountBudgeted(ofConnection - bytes, ofConnection);
        if (sum <= LeastUnreserved
            || sum <= Math.Max(room(), budgeted + LeastUnreserved) * (ofConnection <= SmallConnection ? 1.5 : 1))
        {
            return true;
        }

        Interlocked.Increment(ref _refusals);
        return false;
    }

    /// <param name="ofConnection">The bytes of the short calls that remain on the connection.</param>
    public void Remove(long bytes, long ofConnection)
    {
        Interlocked.Add(ref _bytes, -bytes);
        CountBudgeted(ofConnection + bytes, ofConnection);
    }

    /// <summary>Records a change of one connection's bytes, and returns about how many of all bytes the budget sees.</summary>
    private long CountBudgeted(long before, long after)
    {
        long change = Math.Max(after, Account.CallStep) - Math.Max(before, Account.CallStep);
        return change == 0 ? Volatile.Read(ref _budgeted) : Interlocked.Add(ref _budgeted, change);
    }
}
