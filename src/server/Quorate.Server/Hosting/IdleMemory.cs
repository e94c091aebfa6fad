namespace Quorate.Server.Hosting;

/// <summary>
/// Gives back the memory that only the start or a burst of requests needed: garbage, which nothing else collects in an idle
/// process.
/// </summary>
internal static class IdleMemory
{
    /// <summary>In bytes. Beyond it, the collection would delay requests, and the gain would not matter.</summary>
    private const long MostManaged = 64 << 20;

    /// <summary>A member that allocates fewer bytes per interval counts as idle.</summary>
    private const long IdleAllocations = 2 << 20;

    /// <summary>The growth that is worth a collection, in bytes.</summary>
    private const long Growth = 48 << 20;

    private static readonly TimeSpan s_delay = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(10);

    /// <summary>Releases once after the start, then whenever the process has grown and is idle.</summary>
    public static async Task ReleaseAsync(CancellationToken stop)
    {
        await Task.Delay(s_delay, stop).ConfigureAwait(false);
        TryCompact();
        for (long settled = 0; ;)
        {
            long allocated = GC.GetTotalAllocatedBytes();
            await Task.Delay(s_interval, stop).ConfigureAwait(false);
            if (GC.GetTotalAllocatedBytes() - allocated < IdleAllocations && Committed > settled + Growth)
            {
                // A collection in the background shows how much is alive without stopping anything.
                GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
                await Task.Delay(s_delay, stop).ConfigureAwait(false);
                settled = TryCompact() ? GC.GetTotalMemory(forceFullCollection: false) : Committed;
            }
        }
    }

    private static long Committed => GC.GetGCMemoryInfo().TotalCommittedBytes;

    private static bool TryCompact()
    {
        bool isSmall = GC.GetTotalMemory(forceFullCollection: false) <= MostManaged;
        if (isSmall)
        {
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        }

        return isSmall;
    }
}
