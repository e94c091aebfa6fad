namespace Quorate.Fairness;

/// <summary>
/// The runtime's setting <c>GCgen0size</c>, which is the bytes that are allocated between two collections, and the part of the
/// heap that the garbage collector needs with it.
/// </summary>
internal static class YoungGeneration
{
    /// <summary>The runtime reads the setting from this environment variable at its start, as a hexadecimal number.</summary>
    public const string Variable = "DOTNET_GCgen0size";

    /// <summary>The runtime lets a smaller young generation grow to this size anyway.</summary>
    private const long LeastBytes = 6 << 20;

    /// <summary>The setting of this process; 0 in a hosting program, whose collector is not ours to plan for.</summary>
    public static long Bytes { get; set; }

    /// <summary>Returns the largest setting that takes no room from the data or the buffers in a heap of this size.</summary>
    public static long LargestFor(long heap) => Math.Max(LeastBytes, heap / 16);

    /// <summary>
    /// Returns the bytes of a heap that the collector needs for itself. Even a compacted heap has holes, which were measured at
    /// almost an eighth of it under large writes. Beyond these, an allocation fails unless half of the young generation is free.
    /// Both fit into 15 % up to <see cref="LargestFor"/>. A larger setting remains, for example, after a container has shrunk.
    /// </summary>
    public static long ReserveOf(long heap, long setting) =>
        heap - (heap / 20 * 17) + (Math.Max(0, setting - LargestFor(heap)) / 2);
}
