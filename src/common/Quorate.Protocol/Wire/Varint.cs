using System.Numerics;
using System.Runtime.CompilerServices;

namespace Quorate.Protocol.Wire;

/// <summary>Protobuf's variable-length integers: seven bits a byte, lowest first. The top bit marks all but the last.</summary>
internal static class Varint
{
    public const int MaxSize = 10;

    private const int Bits = 7;
    private const byte More = 0x80;

    public static int SizeOf(ulong value) => (BitOperations.Log2(value | 1) / Bits) + 1;

    /// <summary>Returns the number of bytes written.</summary>
    public static int Write(Span<byte> target, ulong value)
    {
        int length = 0;
        for (; value >= More; value >>= Bits)
        {
            target[length++] = (byte)(value | More);
        }

        target[length++] = (byte)value;
        return length;
    }

    /// <summary>
    /// Reads a number, and advances the position past it. Returns false if the data ends first, or if the number has too many
    /// bytes.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ReadOnlySpan<byte> data, ref int position, out ulong value)
    {
        // Most tags and lengths take one byte.
        if ((uint)position < (uint)data.Length && data[position] < More)
        {
            value = data[position++];
            return true;
        }

        return TryReadLong(data, ref position, out value);
    }

    private static bool TryReadLong(ReadOnlySpan<byte> data, ref int position, out ulong value)
    {
        ulong result = 0;
        for (int shift = 0; shift < MaxSize * Bits && position < data.Length; shift += Bits)
        {
            byte next = data[position++];
            result |= (ulong)(next & ~More) << shift;
            if (next < More)
            {
                value = result;
                return true;
            }
        }

        value = 0;
        return false;
    }
}
