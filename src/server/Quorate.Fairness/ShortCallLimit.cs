namespace Quorate.Fairness;

/// <summary>
/// Limits the memory of all short calls together. The budget does not see the first bytes of each connection (see
/// <see cref="Account.CountCalls"/>), which add up to more than the heap if thousands of clients call at once. It is thread-safe.
/// </summary>
/// <param name="reserved">The pool in which calls reserve their further bytes.</param>
/// <param name="room">Returns the bytes that the heap has for short calls.</param>
internal sealed class ShortCallLimit(MemoryPool reserved, Func<long> room)
{
    /// <summary>
    /// A connection that holds at most this many bytes, which suffice for a health check or a few small calls, may exceed the
    /// limit by half. So the clients that have caused a shortage are refused first.
    /// </summary>
    private const long SmallConnection = 12 << 10;

    /// <summary>
    /// The bytes that calls may always hold beyond their reservations. So a few clients that fill the budget with large calls
    /// cannot stop the small calls of others.
    /// </summary>
    private const long LeastUnreserved = 4 << 20;

    private long _bytes;
    private long _refusals;

    public long Refusals => Volatile.Read(ref _refusals);

    /// <summary>Adds bytes of a call. Returns false, and adds nothing, if they exceed the limit.</summary>
    /// <param name="ofConnection">The bytes of all short calls of its connection, with the new ones.</param>
    public bool TryAdd(long bytes, long ofConnection)
    {
        long sum = Interlocked.Add(ref _bytes, bytes);
        if (sum <= LeastUnreserved
            || sum <= Math.Max(room(), reserved.Used + LeastUnreserved) * (ofConnection <= SmallConnection ? 1.5 : 1))
        {
            return true;
        }

        Remove(bytes);
        Interlocked.Increment(ref _refusals);
        return false;
    }

    public void Remove(long bytes) => Interlocked.Add(ref _bytes, -bytes);
}
