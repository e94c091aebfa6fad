namespace Quorate.Fairness;

/// <summary>Memory of one request, response or stream, as the budget counts it. It is thread-safe.</summary>
internal sealed class Reservation : IDisposable
{
    public Reservation(PoolUsage owner, Action? evict)
    {
        Owner = owner;
        Evict = evict;
        Place = new LinkedListNode<Reservation>(this);
    }

    public PoolUsage Owner { get; }

    public Action? Evict { get; }

    /// <summary>
    /// The reservation's node in the pool's eviction list. Only the pool changes this and the next three properties.
    /// </summary>
    public LinkedListNode<Reservation> Place { get; }

    public long Bytes { get; set; }

    /// <summary>
    /// When the reservation last changed or was touched, as a timestamp of the budget's clock. It stays 0 for a reservation that
    /// cannot be evicted.
    /// </summary>
    public long Progressed { get; set; }

    /// <summary>Whether it was evicted or disposed. It then holds nothing, and cannot grow.</summary>
    public bool HasEnded { get; set; }

    /// <summary>
    /// Adds bytes. Returns false, and adds nothing, if memory is short, or if the reservation was evicted or disposed.
    /// </summary>
    /// <param name="headroom">The bytes of the pool's capacity that this growth may not use.</param>
    public bool TryAdd(long bytes, long headroom = 0) => Owner.Pool.TryChange(this, bytes, headroom);

    /// <summary>
    /// Adds bytes that are optional and only save time, such as a cache. They are granted only if, with them, at most a quarter
    /// of the whole budget is in use.
    /// </summary>
    public bool TryAddSpare(long bytes) => Owner.Budget.Used + bytes <= Owner.Budget.Limit / 4 && TryAdd(bytes);

    /// <summary>Shrinks the reservation by this many bytes, which other callers can then take from the pool.</summary>
    public void Remove(long bytes) => Owner.Pool.TryChange(this, -bytes);

    /// <summary>
    /// Records that the client has sent or received something, so that the reservation does not count as stalled and is not
    /// evicted.
    /// </summary>
    public void Touch() => Owner.Pool.TryChange(this, 0);

    public void Dispose() => Owner.Pool.End(this);
}
