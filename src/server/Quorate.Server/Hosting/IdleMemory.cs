using System.Runtime.InteropServices;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Server.Hosting;

/// <summary>
/// Gives back the memory that only the start or a burst of requests needed. The garbage collector is tuned for a heavy load, and
/// would let a quiet process fill the whole young generation.
/// </summary>
internal static class IdleMemory
{
    /// <summary>In bytes. Beyond it, the collection would delay requests, and the gain would not matter.</summary>
    private const long MostManaged = 64 << 20;

    /// <summary>The same while requests arrive. Compacting this much takes about as long as a slow sync.</summary>
    private const long MostManagedInUse = 24 << 20;

    /// <summary>A member that allocates fewer bytes per round counts as idle.</summary>
    private const long IdleAllocations = 2 << 20;

    /// <summary>A member that allocates fewer bytes per round counts as quiet.</summary>
    private const long QuietAllocations = 24 << 20;

    /// <summary>The young generation of a quiet member, in bytes.</summary>
    private const long QuietGarbage = 3 << 20;

    /// <summary>The least growth that is worth a full collection, in bytes.</summary>
    private const long Growth = 12 << 20;

    private const int TicksPerRound = 5;

    /// <summary>A load that keeps regrowing the heap is interrupted at most once in this many rounds.</summary>
    private const int QuietRounds = 12;

    private static readonly TimeSpan s_tick = TimeSpan.FromSeconds(2);

    /// <summary>Releases once after the start, then whenever the process has grown and is quiet.</summary>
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
            // A collection in the background shows how much is alive without stopping anything.
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
            await Task.Delay(s_tick, stop).ConfigureAwait(false);
        }

        return Compact(limit);
    }

    /// <summary>For one round, collects young garbage that has lain for a tick. Returns the bytes that were allocated.</summary>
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
                // Log entries and batches survive one collection, and would pile up in the middle generation.
                GC.Collect(1);
            }
        }

        return GC.GetTotalAllocatedBytes() - start;
    }

    /// <summary>Compacts the heap unless it is larger than a limit. Returns its size afterwards.</summary>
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

    /// <summary>glibc keeps what OpenSSL has freed after its handshakes. Other C libraries lack the function.</summary>
    private static unsafe void TrimNativeHeap()
    {
        if (NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "malloc_trim", out nint trim))
        {
            ((delegate* unmanaged<nuint, int>)trim)(0);
        }
    }
}
