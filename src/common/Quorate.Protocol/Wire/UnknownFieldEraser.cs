using static Google.Protobuf.WireFormat;

namespace Quorate.Protocol.Wire;

/// <summary>
/// Erases the unknown fields of an encoded request that etcd ignores and copies into its log, but that the protobuf library does
/// not ignore. The library refuses a group (an obsolete kind of nested field) that is too deep or ends with another field's
/// number. And it cuts a tag to 32 bits, so it may take an unknown field for a known one, such as the value of a put.
/// </summary>
internal static class UnknownFieldEraser
{
    /// <summary>A field number whose tag takes one byte, and which no message in a log entry uses.</summary>
    public const int UnusedField = 15;

    private const int MaxLengthSize = 5;

    /// <summary>Whether a field has a tag of more than 32 bits, which the library would misread without an error.</summary>
    /// <param name="depth">How many levels of nested messages to visit.</param>
    public static bool FindsWideTag(ReadOnlySpan<byte> message, WireSchema type, int depth)
    {
        for (var reader = new WireFieldReader(message); reader.MoveNext();)
        {
            if (reader.HasWideTag
                || (depth > 0 && NestedType(reader, type) is { } nested && FindsWideTag(reader.Content, nested, depth - 1)))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Overwrites each group, and each field with a wide tag, with a plain unknown field of the same size, so that all enclosing
    /// lengths stay right.
    /// </summary>
    /// <param name="depth">How many levels of nested messages to visit.</param>
    public static void Erase(Span<byte> message, WireSchema type, int depth)
    {
        for (var reader = new WireFieldReader(message); reader.MoveNext();)
        {
            Span<byte> encoded = message[reader.Extent];
            if (reader.Type == WireType.StartGroup || reader.HasWideTag)
            {
                Overwrite(encoded);
            }
            else if (depth > 0 && NestedType(reader, type) is { } nested)
            {
                Erase(encoded[^reader.Content.Length..], nested, depth - 1);
            }
        }
    }

    private static WireSchema? NestedType(in WireFieldReader reader, WireSchema type) =>
        reader.Type == WireType.LengthDelimited ? type.Find(reader.FieldNumber)?.Message : null;

    /// <summary>Writes a tag and a length that covers the rest. The length is padded, so its size is known in advance.</summary>
    private static void Overwrite(Span<byte> field)
    {
        int lengthSize = Math.Min(MaxLengthSize, field.Length - 1);
        int length = field.Length - 1 - lengthSize;
        field[0] = (byte)MakeTag(UnusedField, WireType.LengthDelimited);
        for (int index = 1; index <= lengthSize; index++, length >>= 7)
        {
            field[index] = (byte)((length & 0x7f) | (index < lengthSize ? 0x80 : 0));
        }
    }
}
