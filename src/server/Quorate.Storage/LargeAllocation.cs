namespace Quorate.Storage;

/// <summary>Allocates arrays that grow with the data, and that a member cannot do without.</summary>
/// <remarks>
/// The garbage collector keeps free regions for small objects, counts them toward the heap's limit, and does not give them to a
/// large object. So an array of a few megabytes can fail while a third of the heap is free. Only an aggressive collection
/// releases these regions. If the heap really is full, the second attempt fails like the first.
/// </remarks>
internal static class LargeAllocation
{
    public static T[] Array<T>(long length) => Run(length, static length => new T[length]);

    /// <summary>Lets a list take this many more items without growing.</summary>
    public static void MakeRoom<T>(List<T> list, int items) =>
        Run((list, items), static wanted => wanted.list.EnsureCapacity(wanted.list.Count + wanted.items));

    /// <summary>Raises the capacity of a list to exactly this number, unless it is higher already.</summary>
    public static void GrowTo<T>(List<T> list, int capacity) =>
        Run((list, capacity), static wanted => wanted.list.Capacity = Math.Max(wanted.list.Capacity, wanted.capacity));

    /// <param name="allocate">Must be safe to repeat after it has run out of memory.</param>
    public static TResult Run<TState, TResult>(TState state, Func<TState, TResult> allocate)
    {
        try
        {
            return allocate(state);
        }
        catch (OutOfMemoryException)
        {
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
            return allocate(state);
        }
    }

    /// <inheritdoc cref="Run{TState, TResult}"/>
    public static void Run(Action allocate) => Run(allocate, static allocate =>
    {
        allocate();
        return true;
    });
}
