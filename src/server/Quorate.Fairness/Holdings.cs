namespace Quorate.Fairness;

/// <summary>What one account holds in one pool. Only the pool changes it.</summary>
internal sealed class Holdings(MemoryBudget budget, MemoryPool pool)
{
    public MemoryBudget Budget => budget;

    public MemoryPool Pool => pool;

    public long Bytes { get; set; }

    /// <summary>The free space that the pool must have for this many more bytes.</summary>
    public long SpaceFor(long more) => more + ((Bytes + more) / 4);
}
