namespace Quorate.Fairness;

/// <summary>
/// The bytes that one owner has reserved in one <c>MemoryPool</c>. The owner is an account or, in the pool of admission tickets,
/// an account on one connection. Only the pool changes the count.
/// </summary>
internal sealed class PoolUsage(MemoryBudget budget, MemoryPool pool)
{
    public MemoryBudget Budget => budget;

    public MemoryPool Pool => pool;

    public long Bytes { get; set; }

    /// <summary>
    /// Returns the free space that the pool must have to grant this many more bytes: the bytes themselves, plus a quarter of what
    /// the owner would then hold.
    /// </summary>
    public long SpaceFor(long more) => more + ((Bytes + more) / 4);
}
