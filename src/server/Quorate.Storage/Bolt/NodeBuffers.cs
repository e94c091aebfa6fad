using System.Buffers;

namespace Quorate.Storage.Bolt;

/// <summary>Lends arrays for the pages of tree nodes. It is thread-safe.</summary>
internal static class NodeBuffers
{
    /// <summary>
    /// The size in bytes of the largest pooled array. The pool rounds sizes up to powers of two, and keeps an array of each size
    /// for each thread. A record that keeps growing, such as a role, would leave up to four times its size there.
    /// </summary>
    private const int MaxPooled = 4 << 20;

    /// <summary>Returns an array of at least this length, whose content is undefined.</summary>
    public static byte[] Rent(int length) =>
        length <= MaxPooled ? ArrayPool<byte>.Shared.Rent(length) : GC.AllocateUninitializedArray<byte>(length);

    public static void Return(byte[] buffer)
    {
        if (buffer.Length <= MaxPooled)
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }
}
