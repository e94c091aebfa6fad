using System.Globalization;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.Protocol.Wire;

namespace Quorate.Replication.Applying;

/// <summary>
/// Formats a message on one line in protobuf's text form, as etcd's logs do: <c>key:"a" limit:1 perm:{key:"b"}</c>. It reads the
/// encoded bytes with the message's descriptor and needs no reflection. For the values of keys, which may be secret and long, it
/// writes only the size.
/// </summary>
internal static class ProtobufLogText
{
    /// <summary>Keys and lists of operations are cut after about this many characters.</summary>
    public const int MaxLength = 8192;

    public static string Of(IMessage? message) => message is null ? "" : Of(message.ToByteArray(), message.Descriptor);

    private static string Of(ArraySegment<byte> bytes, MessageDescriptor type)
    {
        var text = new StringBuilder();
        var input = new CodedInputStream(bytes.Array, bytes.Offset, bytes.Count);
        uint tag;
        while ((tag = input.ReadTag()) != 0)
        {
            if (type.FindFieldByNumber(WireFormat.GetTagFieldNumber(tag)) is { } field)
            {
                text.Append(text.Length > 0 ? " " : "").Append(field.Name);
                _ = field is { FieldType: FieldType.Bytes, Name: "value" }
                    ? text.Append(CultureInfo.InvariantCulture, $"_size:{ReadContent(input, bytes.Array!).Count}")
                    : text.Append(':').Append(Value(input, bytes.Array!, field));
            }
            else
            {
                input.SkipLastField();
            }
        }

        return text.ToString();
    }

    /// <summary>Reads a field that has a length without copying it, because slow writes are often large ones.</summary>
    private static ArraySegment<byte> ReadContent(CodedInputStream input, byte[] buffer)
    {
        int position = (int)input.Position;
        input.SkipLastField();
        _ = Varint.TryRead(buffer, ref position, out ulong length);
        return new(buffer, position, (int)length);
    }

    private static string Value(CodedInputStream input, byte[] buffer, FieldDescriptor field) => field.FieldType switch
    {
        FieldType.Message => $"{{{Of(ReadContent(input, buffer), field.MessageType)}}}",
        FieldType.Bytes or FieldType.String => Quoted(ReadContent(input, buffer)),
        FieldType.Bool => input.ReadBool() ? "true" : "false",
        FieldType.Enum when input.ReadEnum() is var number =>
            field.EnumType.FindValueByNumber(number)?.Name ?? number.ToString(CultureInfo.InvariantCulture),
        FieldType.UInt64 => input.ReadUInt64().ToString(CultureInfo.InvariantCulture),
        _ => input.ReadInt64().ToString(CultureInfo.InvariantCulture),
    };

    private static string Quoted(ReadOnlySpan<byte> bytes)
    {
        var text = new StringBuilder("\"");
        foreach (byte one in bytes)
        {
            if (text.Length >= MaxLength)
            {
                return $"{text}\"...";
            }

            if (one is (byte)'"' or (byte)'\\')
            {
                text.Append('\\').Append((char)one);
            }
            else if (one is >= (byte)' ' and <= (byte)'~')
            {
                text.Append((char)one);
            }
            else
            {
                text.Append('\\').Append(Convert.ToString(one, 8).PadLeft(3, '0'));
            }
        }

        return text.Append('"').ToString();
    }
}
