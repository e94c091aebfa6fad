using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace Quorate.Protocol.Json;

/// <summary>
/// Writes a message as JSON in the gateway's form (spec 01 §5.1): field names as in the .proto files, 64-bit numbers as strings,
/// bytes in base64, and no zero or empty fields. It reads the encoded bytes with the message's descriptor and needs no
/// reflection.
/// </summary>
internal static class WireToJson
{
    public static void Write(Utf8JsonWriter writer, IMessage message) => Write(writer, message.ToByteArray(), message.Descriptor);

    /// <summary>Writes the fields of an encoded message into the JSON object that the writer has open.</summary>
    public static void WriteFields(Utf8JsonWriter writer, byte[] bytes, MessageDescriptor type)
    {
        var input = new CodedInputStream(bytes);
        FieldDescriptor? open = null;
        while (TryWriteField(writer, input, type, ref open))
        {
        }
    }

    /// <summary>Writes the next field, or the next element of a repeated field. Returns false at the message's end.</summary>
    /// <param name="open">The repeated field whose JSON array is open. It must be null before the first field.</param>
    public static bool TryWriteField(Utf8JsonWriter writer, CodedInputStream input, MessageDescriptor type,
        ref FieldDescriptor? open)
    {
        uint tag = input.ReadTag();
        FieldDescriptor? field = tag == 0 ? null : type.FindFieldByNumber(WireFormat.GetTagFieldNumber(tag));
        if (field != open && open is not null)
        {
            writer.WriteEndArray();
            open = null;
        }

        if (tag == 0)
        {
            return false;
        }

        if (field is null)
        {
            input.SkipLastField();
            return true;
        }

        if (field != open)
        {
            writer.WritePropertyName(field.Name);
            if (field.IsRepeated)
            {
                writer.WriteStartArray();
                open = field;
            }
        }

        bool isNumber = field.FieldType is not (FieldType.Message or FieldType.Bytes or FieldType.String);
        if (field.IsRepeated && isNumber && WireFormat.GetTagWireType(tag) == WireFormat.WireType.LengthDelimited)
        {
            var packed = new CodedInputStream(input.ReadBytes().ToByteArray());
            while (!packed.IsAtEnd)
            {
                Value(writer, packed, field);
            }
        }
        else
        {
            Value(writer, input, field);
        }

        return true;
    }

    public static void Write(Utf8JsonWriter writer, byte[] bytes, MessageDescriptor type)
    {
        writer.WriteStartObject();
        WriteFields(writer, bytes, type);
        writer.WriteEndObject();
    }

    private static void Value(Utf8JsonWriter writer, CodedInputStream input, FieldDescriptor field)
    {
        switch (field.FieldType)
        {
            case FieldType.Message:
                Write(writer, input.ReadBytes().ToByteArray(), field.MessageType);
                break;
            case FieldType.Bytes:
                writer.WriteBase64StringValue(input.ReadBytes().Span);
                break;
            case FieldType.String:
                writer.WriteStringValue(input.ReadString());
                break;
            case FieldType.Bool:
                writer.WriteBooleanValue(input.ReadBool());
                break;
            case FieldType.Enum:
                int number = input.ReadEnum();
                if (field.EnumType.FindValueByNumber(number) is { } value)
                {
                    writer.WriteStringValue(value.Name);
                }
                else
                {
                    writer.WriteNumberValue(number);
                }

                break;
            case FieldType.Int64:
                writer.WriteStringValue(input.ReadInt64().ToString(System.Globalization.CultureInfo.InvariantCulture));
                break;
            case FieldType.UInt64:
                writer.WriteStringValue(input.ReadUInt64().ToString(System.Globalization.CultureInfo.InvariantCulture));
                break;
            case FieldType.Int32:
                writer.WriteNumberValue(input.ReadInt32());
                break;
            case FieldType.UInt32:
                writer.WriteNumberValue(input.ReadUInt32());
                break;
            default:
                throw new NotSupportedException($"{field.FieldType} in {field.FullName}");
        }
    }
}
