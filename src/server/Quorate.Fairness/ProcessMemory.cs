namespace Quorate.Fairness;

/// <summary>The memory that this process may use. It changes when its container is resized.</summary>
internal static class ProcessMemory
{
    private const int CacheMilliseconds = 1000;
    private const long LeastMemory = 128 << 20;

    private static long s_heap = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
    private static long s_readAt = Environment.TickCount64;

    /// <summary>The limit of the managed heap in bytes: three quarters of a container's memory, or all of the host's.</summary>
    public static long Heap
    {
        get
        {
            if (Environment.TickCount64 - s_readAt >= CacheMilliseconds)
            {
                (s_heap, s_readAt) = (GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, Environment.TickCount64);
            }

            return s_heap;
        }
    }

    /// <summary>The heap that a member may plan with, in bytes.</summary>
    /// <param name="memory">The size of the container that it should behave as if it were in; 0 for the actual one.</param>
    public static long HeapWithin(long memory) => memory > 0 ? Math.Min(Heap, Math.Max(memory, LeastMemory) / 4 * 3) : Heap;
}
