using System.Buffers;
using System.Globalization;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.Protocol.Wire;

namespace Quorate.Protocol.Json;

/// <summary>
/// Converts the JSON of a message to protobuf's format (spec 01 §5.2). It uses only the message's descriptor, because protobuf's
/// own JSON parser needs reflection. Throws a <see cref="FormatException"/> or <see cref="JsonException"/> for malformed input.
/// </summary>
internal static class JsonToWire
{
    private const int MaxDepth = 100;
    private const NumberStyles Digits =
        NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;

    /// <summary>Converts the first JSON value; empty input gives an empty message.</summary>
    public static byte[] Convert(ReadOnlySpan<byte> json, MessageDescriptor type)
    {
        var output = new ArrayBufferWriter<byte>(json.Length + 16);
        var reader = new Utf8JsonReader(json, new JsonReaderOptions { MaxDepth = MaxDepth });
        if (json.TrimStart(" \t\r\n"u8).IsEmpty)
        {
            return [];
        }

        if (!reader.Read())
        {
            throw new FormatException("unexpected EOF");
        }

        try
        {
            Message(ref reader, type, output);
        }
        catch (InvalidOperationException error)
        {
            // The JSON reader throws this for a string with invalid UTF-8.
            throw new FormatException("invalid UTF-8 in a string", error);
        }

        return output.WrittenSpan.ToArray();
    }

    private static void Message(ref Utf8JsonReader reader, MessageDescriptor type, ArrayBufferWriter<byte> output)
    {
        if (reader.TokenType != JsonTokenType.StartObject)
        {
            throw Unexpected(reader);
        }

        var given = new HashSet<IDescriptor>();
        while (reader.Read() && reader.TokenType != JsonTokenType.EndObject)
        {
            FieldDescriptor? field = Find(type, reader.GetString()!);
            reader.Read();
            if (field is null)
            {
                reader.Skip();
            }
            else if (reader.TokenType != JsonTokenType.Null)
            {
                if (!given.Add(field) || (field.ContainingOneof is { } union && !given.Add(union)))
                {
                    throw new FormatException($"{field.Name}, or another field in its place, is already set");
                }

                Field(ref reader, field, output);
            }
        }
    }

    /// <summary>Finds a field by its name in the .proto file, or by that name in camel case.</summary>
    private static FieldDescriptor? Find(MessageDescriptor type, string name)
    {
        foreach (FieldDescriptor field in type.Fields.InDeclarationOrder())
        {
            if (field.Name == name || field.JsonName == name)
            {
                return field;
            }
        }

        return null;
    }

    private static void Field(ref Utf8JsonReader reader, FieldDescriptor field, ArrayBufferWriter<byte> output)
    {
        if (!field.IsRepeated)
        {
            Value(ref reader, field, output);
            return;
        }

        if (reader.TokenType != JsonTokenType.StartArray)
        {
            throw Unexpected(reader);
        }

        while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
        {
            Value(ref reader, field, output);
        }
    }

    private static void Value(ref Utf8JsonReader reader, FieldDescriptor field, ArrayBufferWriter<byte> output)
    {
        switch (field.FieldType)
        {
            case FieldType.Message:
                var nested = new ArrayBufferWriter<byte>();
                Message(ref reader, field.MessageType, nested);
                Bytes(field, nested.WrittenSpan, output);
                break;
            case FieldType.Bytes:
                Bytes(field, Base64(reader), output);
                break;
            case FieldType.String:
                Bytes(field, System.Text.Encoding.UTF8.GetBytes(Text(reader)), output);
                break;
            case FieldType.Bool:
                Number(field,
                    reader.TokenType switch
                    {
                        JsonTokenType.True => 1,
                        JsonTokenType.False => 0,
                        _ =>
                        throw Unexpected(reader)
                    }, output);
                break;
            case FieldType.Enum:
                if (Enumeration(reader, field.EnumType) is { } number)
                {
                    Number(field, (ulong)number, output);
                }

                break;
            case FieldType.UInt64:
                Number(field, (ulong)Integer(reader, ulong.MinValue, ulong.MaxValue), output);
                break;
            case FieldType.UInt32:
                Number(field, (ulong)Integer(reader, uint.MinValue, uint.MaxValue), output);
                break;
            case FieldType.Int64:
                Number(field, (ulong)(long)Integer(reader, long.MinValue, long.MaxValue), output);
                break;
            case FieldType.Int32:
                Number(field, (ulong)(long)Integer(reader, int.MinValue, int.MaxValue), output);
                break;
            default:
                throw new NotSupportedException($"{field.FieldType} in {field.FullName}");
        }
    }

    /// <summary>
    /// Reads an enum value that is given by its name or its number. Returns null for an unknown name, which is treated as if the
    /// field were missing.
    /// </summary>
    private static long? Enumeration(in Utf8JsonReader reader, EnumDescriptor type) => reader.TokenType == JsonTokenType.String
        ? type.FindValueByName(reader.GetString()!)?.Number
        : (long)Integer(reader, int.MinValue, int.MaxValue);

    private static decimal Integer(in Utf8JsonReader reader, decimal least, decimal most)
    {
        if (reader.TokenType is not (JsonTokenType.Number or JsonTokenType.String))
        {
            throw Unexpected(reader);
        }

        string text = reader.TokenType == JsonTokenType.String ? reader.GetString()!
            : System.Text.Encoding.ASCII.GetString(reader.ValueSpan);
        ReadOnlySpan<char> digits = text.AsSpan(text.StartsWith('-') ? 1 : 0);
        bool isNumber = digits is ['0', not (>= '0' and <= '9'), ..] or ['0'] or [>= '1' and <= '9', ..];
        return isNumber && decimal.TryParse(text, Digits, CultureInfo.InvariantCulture, out decimal value)
            && value == decimal.Truncate(value) && value >= least && value <= most
            ? value
            : throw new FormatException($"invalid value for an integer: {text}");
    }

    /// <summary>
    /// Decodes a base64 string. It accepts the standard and the URL-safe alphabet, with or without padding and line breaks.
    /// </summary>
    private static byte[] Base64(in Utf8JsonReader reader)
    {
        if (reader.TokenType == JsonTokenType.String && reader.TryGetBytesFromBase64(out byte[]? standard))
        {
            return standard;
        }

        string text = Text(reader).Replace("\n", "", StringComparison.Ordinal).Replace("\r", "", StringComparison.Ordinal)
            .TrimEnd('=').Replace('-', '+').Replace('_', '/');
        try
        {
            return System.Convert.FromBase64String(text.PadRight((text.Length + 3) / 4 * 4, '='));
        }
        catch (FormatException error)
        {
            throw new FormatException($"invalid value for bytes: \"{reader.GetString()}\"", error);
        }
    }

    private static string Text(in Utf8JsonReader reader) =>
        reader.TokenType == JsonTokenType.String ? reader.GetString()! : throw Unexpected(reader);

    private static FormatException Unexpected(in Utf8JsonReader reader) => new($"unexpected token {reader.TokenType}");

    private static void Number(FieldDescriptor field, ulong value, ArrayBufferWriter<byte> output)
    {
        WriteVarint(((ulong)field.FieldNumber << 3) | (uint)WireFormat.WireType.Varint, output);
        WriteVarint(value, output);
    }

    private static void Bytes(FieldDescriptor field, ReadOnlySpan<byte> value, ArrayBufferWriter<byte> output)
    {
        WriteVarint(((ulong)field.FieldNumber << 3) | (uint)WireFormat.WireType.LengthDelimited, output);
        WriteVarint((ulong)value.Length, output);
        output.Write(value);
    }

    private static void WriteVarint(ulong value, ArrayBufferWriter<byte> output) =>
        output.Advance(Varint.Write(output.GetSpan(Varint.MaxSize), value));
}
