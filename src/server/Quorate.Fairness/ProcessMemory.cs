namespace Quorate.Fairness;

/// <summary>The memory that this process may use. It changes when its container is resized.</summary>
internal static class ProcessMemory
{
    private const int CacheMilliseconds = 1000;
    private const long AmpleRoom = 128 << 20;

    /// <summary>
    /// The bytes of heap that the garbage collector can address. It reserves its address space when the process starts, in a
    /// container five times the heap's limit. It cannot fill all of that space, so four fifths are counted. If the container
    /// later grows beyond that, the additional memory is of no use until a restart.
    /// </summary>
    private static readonly long s_addressable =
        GC.GetConfigurationVariables().GetValueOrDefault("GCRegionRange") is long range and > 0 ? range / 5 * 4 : long.MaxValue;

    private static GCMemoryInfo s_info = GC.GetGCMemoryInfo();
    private static long s_readAt = Environment.TickCount64;

    /// <summary>
    /// The limit of the managed heap in bytes. In a container, the runtime allows three quarters of the memory. On a host it sets
    /// no limit, but the system and the rest of the process need their quarter there too. The result never exceeds what the
    /// garbage collector can address.
    /// </summary>
    public static long Heap => Math.Min(HeapOf(Info.TotalAvailableMemoryBytes, Info.HighMemoryLoadThresholdBytes), s_addressable);

    /// <summary>
    /// The approximate memory of the container or the host, in bytes. It is derived from the runtime's threshold for high memory
    /// load, which is 90 % of that memory.
    /// </summary>
    public static long Total => Info.HighMemoryLoadThresholdBytes / 9 * 10;

    /// <summary>Whether less than a quarter of the heap is free, and less than 128 MiB. Garbage counts as used.</summary>
    public static bool IsShort => Heap - GC.GetTotalMemory(forceFullCollection: false) < Math.Min(Heap / 4, AmpleRoom);

    /// <summary>Without a limit, the runtime reports all memory as available, which lies above its mark for high load.</summary>
    public static long HeapOf(long available, long highLoad) => available > highLoad ? available / 4 * 3 : available;

    private static GCMemoryInfo Info
    {
        get
        {
            if (Environment.TickCount64 - s_readAt >= CacheMilliseconds)
            {
                (s_info, s_readAt) = (GC.GetGCMemoryInfo(), Environment.TickCount64);
            }

            return s_info;
        }
    }
}
