using Quorate.Protocol.Transport;

namespace Quorate.Http.Http2;

/// <summary>
/// Allocates arrays for messages. Small ones come from a pool. Any of them may be passed to
/// <see cref="OutputBuffer.Return"/>, which ignores the large ones.
/// </summary>
internal static class PooledBytes
{
    /// <summary>The size in bytes of the largest pooled array. Rounding up larger ones would waste too much memory.</summary>
    private const int MaxPooled = 256 * 1024;

    /// <summary>Returns space whose content is undefined.</summary>
    public static ArraySegment<byte> Rent(int count) =>
        new(count <= MaxPooled ? WeakArrayPool.Rent(count) : GC.AllocateUninitializedArray<byte>(count), 0, count);

    /// <summary>
    /// Whether an array from <see cref="Rent"/> belongs to the pool. Any other was allocated for its one message, and is never
    /// lent again, whoever returns it. Parsed requests rely on that, because their values may refer to such an array.
    /// </summary>
    public static bool IsPooled(byte[] array) => array.Length is > 0 and <= MaxPooled;

    public static ArraySegment<byte> Copy(ReadOnlySpan<byte> bytes)
    {
        ArraySegment<byte> copy = Rent(bytes.Length);
        bytes.CopyTo(copy);
        return copy;
    }
}
