using Google.Protobuf.Reflection;
using static Google.Protobuf.WireFormat;

namespace Quorate.Protocol.Wire;

/// <summary>
/// Erases groups, an obsolete kind of nested field, from an encoded request. No message of etcd declares one, so they have no
/// effect. But etcd copies them into its log even if the protobuf library cannot parse them, because they are nested too deeply
/// or end with another field's number.
/// </summary>
internal static class GroupEraser
{
    /// <summary>A field number whose tag takes one byte, and which no message in a log entry uses.</summary>
    public const int UnusedField = 15;

    private const int MaxLengthSize = 5;

    /// <summary>Overwrites each group with an unknown field of the same size, so that all enclosing lengths stay right.</summary>
    /// <param name="depth">How many levels of nested messages to visit.</param>
    public static void Erase(Span<byte> message, MessageDescriptor type, int depth)
    {
        for (var reader = new WireFieldReader(message); reader.MoveNext();)
        {
            Span<byte> encoded = message[reader.Extent];
            if (reader.Type == WireType.StartGroup)
            {
                Overwrite(encoded);
            }
            else if (depth > 0 && type.FindFieldByNumber(reader.FieldNumber) is { FieldType: FieldType.Message } field
                && reader.HasTypeOf(field))
            {
                Erase(encoded[^reader.Content.Length..], field.MessageType, depth - 1);
            }
        }
    }

    /// <summary>Writes a tag and a length that covers the rest. The length is padded, so its size is known in advance.</summary>
    private static void Overwrite(Span<byte> group)
    {
        int lengthSize = Math.Min(MaxLengthSize, group.Length - 1);
        int length = group.Length - 1 - lengthSize;
        group[0] = (byte)MakeTag(UnusedField, WireType.LengthDelimited);
        for (int index = 1; index <= lengthSize; index++, length >>= 7)
        {
            group[index] = (byte)((length & 0x7f) | (index < lengthSize ? 0x80 : 0));
        }
    }
}
