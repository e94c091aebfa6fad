using Google.Protobuf;

namespace Quorate.Diagnostics.Text;

/// <summary>
/// Writes protobuf's wire format directly, for responses that are not built as messages. It supports field numbers up to 15,
/// whose tags take one byte.
/// </summary>
internal static class WireNumbers
{
    /// <summary>The maximum size of a number with its tag, in bytes.</summary>
    public const int MaxField = 1 + 10;

    /// <summary>Returns the size of a number with its tag; 0 for zero, which is not written.</summary>
    public static int FieldSize(ulong value) => value == 0 ? 0 : 1 + VarintSize(value);

    public static int VarintSize(ulong value) => CodedOutputStream.ComputeUInt64Size(value);

    /// <summary>Returns the size of a field with this many bytes of content, including its tag and length.</summary>
    public static int NestedSize(int length) => 1 + VarintSize((ulong)length) + length;

    /// <summary>Writes a number with its tag, or nothing for zero. Returns the number of bytes written.</summary>
    public static int Field(Span<byte> span, byte tag, ulong value)
    {
        if (value == 0)
        {
            return 0;
        }

        span[0] = tag;
        return 1 + Varint(span[1..], value);
    }

    /// <summary>Writes the tag and the length of a field that contains bytes. Returns the number of bytes written.</summary>
    public static int Prefix(Span<byte> span, byte tag, int length)
    {
        span[0] = tag;
        return 1 + Varint(span[1..], (ulong)length);
    }

    public static int Varint(Span<byte> span, ulong value)
    {
        const int Bits = 7;
        const byte More = 0x80;
        int length = 0;
        while (value >= More)
        {
            span[length++] = (byte)(value | More);
            value >>= Bits;
        }

        span[length++] = (byte)value;
        return length;
    }
}
