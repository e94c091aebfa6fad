namespace Quorate.Protocol.Wire;

/// <summary>
/// Writes protobuf's wire format directly, for responses that are not built as messages. It supports field numbers up to 15,
/// whose tags take one byte.
/// </summary>
internal static class WireFieldWriter
{
    /// <summary>The maximum size of a number with its tag, in bytes.</summary>
    public const int MaxField = 1 + Varint.MaxSize;

    /// <summary>Returns the size of a number with its tag; 0 for zero, which is not written.</summary>
    public static int FieldSize(ulong value) => value == 0 ? 0 : 1 + Varint.SizeOf(value);

    /// <summary>Returns the size of a field with this many bytes of content, including its tag and length.</summary>
    public static int NestedSize(int length) => 1 + Varint.SizeOf((ulong)length) + length;

    /// <summary>Writes a number with its tag, or nothing for zero. Returns the number of bytes written.</summary>
    public static int Field(Span<byte> span, byte tag, ulong value)
    {
        if (value == 0)
        {
            return 0;
        }

        span[0] = tag;
        return 1 + Varint.Write(span[1..], value);
    }

    /// <summary>Writes the tag and the length of a field that contains bytes. Returns the number of bytes written.</summary>
    public static int Prefix(Span<byte> span, byte tag, int length)
    {
        span[0] = tag;
        return 1 + Varint.Write(span[1..], (ulong)length);
    }
}
