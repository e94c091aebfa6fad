namespace Quorate.Mvcc.Watching;

/// <summary>
/// Tracks the memory of events that are queued for clients, and limits how much each stream may queue. An event counts once, even
/// if many streams have it. The more memory is in use, the lower the limit per stream. The hub's lock guards it.
/// </summary>
/// <param name="budget">The intended maximum for all streams together, in bytes.</param>
internal sealed class WatchMemory(long budget)
{
    private const long MinAllowance = 16 * 1024;
    private const long MaxAllowance = 1024 * 1024;

    private const long MinBudget = 16 * 1024 * 1024;
    private const long MaxBudget = 256 * 1024 * 1024;

    /// <summary>1/32 of the memory available to the process, in bytes, within fixed limits.</summary>
    public static long DefaultBudget => Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 32, MinBudget, MaxBudget);

    /// <summary>The size of all queued events in bytes.</summary>
    public long Held { get; private set; }

    /// <summary>The number of bytes that may be queued for one client. A single larger event is allowed.</summary>
    public long Allowance => Math.Clamp((budget - Held) / 8, MinAllowance, MaxAllowance);

    public void Hold(WatchOutput output)
    {
        foreach (WatchEvent change in output.Events)
        {
            if (change.Holders++ == 0)
            {
                Held += change.Size;
            }
        }
    }

    public void Release(WatchOutput output)
    {
        foreach (WatchEvent change in output.Events)
        {
            if (--change.Holders == 0)
            {
                Held -= change.Size;
            }
        }
    }
}
