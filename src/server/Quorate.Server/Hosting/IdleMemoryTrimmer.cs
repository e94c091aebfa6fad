using System.Runtime.InteropServices;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Server.Hosting;

/// <summary>
/// Returns to the operating system the memory that only the start or a burst of requests needed. The garbage collector is tuned
/// for a heavy load, and would otherwise let even a quiet process fill its whole young generation with garbage.
/// </summary>
internal static class IdleMemoryTrimmer
{
    /// <summary>
    /// The largest managed heap that is compacted while the member is idle, in bytes. For a larger one, the pause would delay
    /// requests, and the gain would be small in comparison.
    /// </summary>
    private const long MostManaged = 64 << 20;

    /// <summary>
    /// The largest managed heap that is compacted while requests still arrive, in bytes. Compacting this much takes about as long
    /// as a slow disk sync.
    /// </summary>
    private const long MostManagedInUse = 24 << 20;

    /// <summary>
    /// A member that allocates fewer bytes than this in a round of ten seconds counts as idle. Its heap is compacted if it has
    /// grown and is at most <c>MostManaged</c>.
    /// </summary>
    private const long IdleAllocations = 2 << 20;

    /// <summary>
    /// A member that allocates fewer bytes than this in a round of ten seconds counts as quiet, although requests may still
    /// arrive. Its heap is compacted if it has grown and is at most <c>MostManagedInUse</c>.
    /// </summary>
    private const long QuietAllocations = 24 << 20;

    /// <summary>
    /// If the runtime has made no collection during a tick of two seconds, one is forced once this many bytes have been allocated
    /// since the last.
    /// </summary>
    private const long QuietGarbage = 3 << 20;

    /// <summary>
    /// The heap is compacted again only when its committed memory exceeds the size that the last attempt returned by more than
    /// this many bytes, and also by more than half of that size.
    /// </summary>
    private const long Growth = 12 << 20;

    private const int TicksPerRound = 5;

    /// <summary>
    /// While the member is quiet but not idle, the heap is compacted at most once in this many rounds of ten seconds, so that a
    /// load that keeps regrowing it is not paused again and again.
    /// </summary>
    private const int QuietRounds = 12;

    private static readonly TimeSpan s_tick = TimeSpan.FromSeconds(2);

    /// <summary>Releases memory once after the start, and then whenever the heap has grown and the process is quiet.</summary>
    public static async Task ReleaseAsync(CancellationToken stop)
    {
        await Task.Delay(s_tick, stop).ConfigureAwait(false);
        long whenQuiet = Compact(MostManaged), whenIdle = Math.Min(whenQuiet, MostManaged);
        for (long round = 0, nextQuiet = 0; ; round++)
        {
            long allocated = await CollectYoungAsync(stop).ConfigureAwait(false);
            if (allocated < IdleAllocations && HasGrown(whenIdle))
            {
                whenQuiet = whenIdle = await CollectAllAsync(MostManaged, stop).ConfigureAwait(false);
            }
            else if (allocated < QuietAllocations && round >= nextQuiet && HasGrown(whenQuiet))
            {
                nextQuiet = round + QuietRounds;
                whenQuiet = await CollectAllAsync(MostManagedInUse, stop).ConfigureAwait(false);
            }
        }
    }

    private static long Committed => GC.GetGCMemoryInfo().TotalCommittedBytes;

    private static bool HasGrown(long settled) => Committed > settled + Math.Max(Growth, settled / 2);

    private static async Task<long> CollectAllAsync(long limit, CancellationToken stop)
    {
        if (GC.GetTotalMemory(forceFullCollection: false) > MostManagedInUse)
        {
            // The heap's size includes garbage. A background collection first shows how much of it is alive, without pausing the
            // process.
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
            await Task.Delay(s_tick, stop).ConfigureAwait(false);
        }

        return Compact(limit);
    }

    /// <summary>
    /// Runs for one round of five two-second ticks. After each tick in which the runtime did not collect by itself, it collects
    /// the young generations if <c>QuietGarbage</c> bytes have accumulated. Returns the bytes that were allocated during the
    /// round.
    /// </summary>
    private static async Task<long> CollectYoungAsync(CancellationToken stop)
    {
        long start = GC.GetTotalAllocatedBytes();
        for (int tick = 0; tick < TicksPerRound; tick++)
        {
            int collections = GC.CollectionCount(0);
            await Task.Delay(TimeProvider.System.Coalesce(s_tick), stop).ConfigureAwait(false);
            GCMemoryInfo last = GC.GetGCMemoryInfo();
            long young = GC.GetTotalMemory(forceFullCollection: false) - (last.HeapSizeBytes - last.FragmentedBytes);
            if (GC.CollectionCount(0) == collections && young >= QuietGarbage)
            {
                // Include generation 1, because log entries and batches survive one collection, and would pile up there.
                GC.Collect(1);
            }
        }

        return GC.GetTotalAllocatedBytes() - start;
    }

    /// <summary>
    /// Compacts the managed heap unless it is larger than a limit, and trims the native heap. Returns the size of the compacted
    /// heap or, if it was too large, its committed bytes.
    /// </summary>
    private static long Compact(long limit)
    {
        bool isSmall = GC.GetTotalMemory(forceFullCollection: false) <= limit;
        if (isSmall)
        {
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        }

        TrimNativeHeap();
        return isSmall ? GC.GetGCMemoryInfo().HeapSizeBytes : Committed;
    }

    /// <summary>
    /// Makes glibc return freed memory, such as OpenSSL's after its handshakes, which it would otherwise keep. Other C libraries
    /// lack this function.
    /// </summary>
    private static unsafe void TrimNativeHeap()
    {
        if (NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "malloc_trim", out nint trim))
        {
            ((delegate* unmanaged<nuint, int>)trim)(0);
        }
    }
}
