using System.Buffers;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace Quorate.Auth;

/// <summary>
/// Handles user and role names that are not valid UTF-8, which etcd up to 3.6 lets into its log and database. The protobuf
/// library refuses them, but a member that skipped such an entry would differ from the others for good. So in memory, each
/// invalid byte is represented by two substitutes from the noncharacters U+FDD0 to U+FDDF, which Unicode reserves for internal
/// use. The database gets the original bytes.
/// </summary>
internal static class ForeignText
{
    private const char First = '\ufdd0';
    private const char Last = '\ufddf';

    /// <summary>
    /// The maximum nesting depth at which a message has text fields. Transactions can be nested much deeper, but contain no text
    /// fields.
    /// </summary>
    private const int MaxDepth = 3;

    public static string Decode(ReadOnlySpan<byte> bytes)
    {
        var text = new StringBuilder();
        for (int length; !bytes.IsEmpty; bytes = bytes[length..])
        {
            if (Rune.DecodeFromUtf8(bytes, out Rune letter, out length) == OperationStatus.Done)
            {
                text.Append(letter.ToString());
                continue;
            }

            text.Append((char)(First + (bytes[0] >> 4))).Append((char)(First + (bytes[0] & 15)));
            length = 1;
        }

        return text.ToString();
    }

    public static ByteString Encode(ReadOnlySpan<char> text)
    {
        var bytes = new ArrayBufferWriter<byte>();
        while (text.IndexOfAnyInRange(First, Last) is >= 0 and int at && text[at..] is [var high, >= First and <= Last, ..])
        {
            Encoding.UTF8.GetBytes(text[..at], bytes);
            bytes.Write([(byte)(((high - First) << 4) | (text[at + 1] - First))]);
            text = text[(at + 2)..];
        }

        Encoding.UTF8.GetBytes(text, bytes);
        return ByteString.CopyFrom(bytes.WrittenSpan);
    }

    /// <summary>
    /// Whether a text has any of the characters U+FDD0 to U+FDDF, which this class uses in pairs to stand for bytes that are not
    /// valid UTF-8.
    /// </summary>
    public static bool IsIn(ReadOnlySpan<char> text) => text.ContainsAnyInRange(First, Last);

    /// <summary>
    /// Whether a text field of a message has substitute characters that stand for bytes which are not valid UTF-8.
    /// </summary>
    public static bool IsIn(IMessage message) => !Restore(message).AsSpan().SequenceEqual(message.ToByteArray());

    /// <summary>
    /// Returns a copy of an encoded protobuf message in which each invalid UTF-8 byte of a text field is replaced by two
    /// substitute characters, so that the message can be parsed.
    /// </summary>
    /// <exception cref="InvalidProtocolBufferException">The message is malformed in another way.</exception>
    public static byte[] Substitute(byte[] message, MessageDescriptor type) =>
        Rewrite(message, type, text => ByteString.CopyFromUtf8(Decode(text.Span)), MaxDepth);

    /// <summary>
    /// Encodes a protobuf message, and turns the substitute characters in its text fields back into the invalid UTF-8 bytes that
    /// they stand for.
    /// </summary>
    public static byte[] Restore(IMessage message)
    {
        // In UTF-8, all substitute characters begin with the bytes EF B7. A message without these bytes needs no rewriting.
        byte[] encoded = message.ToByteArray();
        return encoded.AsSpan().IndexOf((ReadOnlySpan<byte>)[0xef, 0xb7]) < 0
            ? encoded
            : Rewrite(encoded, message.Descriptor, text => Encode(text.ToStringUtf8()), MaxDepth);
    }

    private static byte[] Rewrite(byte[] message, MessageDescriptor type, Func<ByteString, ByteString> convert, int depth)
    {
        using var input = new CodedInputStream(message);
        using var result = new MemoryStream();
        using var output = new CodedOutputStream(result, leaveOpen: true);
        for (int start = 0; input.ReadTag() is > 0 and uint tag; start = (int)input.Position)
        {
            if (depth > 0 && WireFormat.GetTagWireType(tag) == WireFormat.WireType.LengthDelimited
                && type.FindFieldByNumber(WireFormat.GetTagFieldNumber(tag))
                    is { FieldType: FieldType.String or FieldType.Message } field)
            {
                output.WriteTag(tag);
                output.WriteBytes(field.FieldType == FieldType.String
                    ? convert(input.ReadBytes())
                    : ByteString.CopyFrom(Rewrite(input.ReadBytes().ToByteArray(), field.MessageType, convert, depth - 1)));
                output.Flush();
            }
            else
            {
                input.SkipLastField();
                result.Write(message, start, (int)input.Position - start);
            }
        }

        return result.ToArray();
    }
}
