using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;

namespace Quorate.Storage.Bolt;

/// <summary>Prefetches memory into the processor's cache, so that the cache misses of scattered reads overlap.</summary>
internal static unsafe class CpuPrefetch
{
    private const int LineSize = 64;

    /// <summary>Beyond this many bytes, the processor recognises a sequential read by itself.</summary>
    private const int MaxPrefetch = 8 * LineSize;

    /// <summary>
    /// Hints that bytes will be read soon. It never faults, whatever the address. It does nothing except on x86, the only
    /// processor for which .NET offers the instruction.
    /// </summary>
    public static void Prefetch(byte* start, int length)
    {
        byte* end = start + Math.Min(length, MaxPrefetch);
        for (byte* line = start - ((nuint)start % LineSize); Sse.IsSupported && line < end; line += LineSize)
        {
            Sse.Prefetch0(line);
        }
    }

    /// <summary>Hints that an item will be read soon. If the garbage collector moves it meanwhile, the hint is wasted.</summary>
    public static void Prefetch<T>(ref T item) => Prefetch((byte*)Unsafe.AsPointer(ref item), 1);
}
