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

    /// <summary>Leaves out unknown fields, and those with the wrong wire type, which the log may still contain.</summary>
    private static string Of(ReadOnlySpan<byte> bytes, MessageDescriptor type)
    {
        var text = new StringBuilder();
        for (var reader = new WireFieldReader(bytes); reader.MoveNext();)
        {
            if (type.FindFieldByNumber(reader.FieldNumber) is { } field && reader.Type == WireSchema.TypeOf(field))
            {
                text.Append(text.Length > 0 ? " " : "").Append(field.Name);
                _ = field is { FieldType: FieldType.Bytes, Name: "value" }
                    ? text.Append(CultureInfo.InvariantCulture, $"_size:{reader.Content.Length}")
                    : text.Append(':').Append(Value(reader.Number, reader.Content, field));
            }
        }

        return text.ToString();
    }

    private static string Value(ulong number, ReadOnlySpan<byte> content, FieldDescriptor field) => field.FieldType switch
    {
        FieldType.Message => $"{{{Of(content, field.MessageType)}}}",
        FieldType.Bytes or FieldType.String => Quoted(content),
        FieldType.Bool => number != 0 ? "true" : "false",
        FieldType.Enum when field.EnumType.FindValueByNumber((int)number) is { } value => value.Name,
        FieldType.UInt64 => number.ToString(CultureInfo.InvariantCulture),
        _ => ((long)number).ToString(CultureInfo.InvariantCulture),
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
