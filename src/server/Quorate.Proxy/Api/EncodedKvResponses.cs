using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Protocol.Wire;

namespace Quorate.Proxy.Api;

/// <summary>
/// Reads and edits responses of the key-value service in their protobuf encoding, because parsing them would take several times
/// the memory.
/// </summary>
internal static class EncodedKvResponses
{
    private const byte HeaderTag = 0x0a;

    /// <summary>The message fields that are keys or can contain keys, each with the type of its value.</summary>
    private static readonly Dictionary<(Type Message, int Field), Type> s_fields = new()
    {
        [(typeof(KeyValue), KeyValue.KeyFieldNumber)] = typeof(byte[]),
        [(typeof(RangeResponse), RangeResponse.KvsFieldNumber)] = typeof(KeyValue),
        [(typeof(PutResponse), PutResponse.PrevKvFieldNumber)] = typeof(KeyValue),
        [(typeof(DeleteRangeResponse), DeleteRangeResponse.PrevKvsFieldNumber)] = typeof(KeyValue),
        [(typeof(TxnResponse), TxnResponse.ResponsesFieldNumber)] = typeof(ResponseOp),
        [(typeof(ResponseOp), ResponseOp.ResponseRangeFieldNumber)] = typeof(RangeResponse),
        [(typeof(ResponseOp), ResponseOp.ResponsePutFieldNumber)] = typeof(PutResponse),
        [(typeof(ResponseOp), ResponseOp.ResponseDeleteRangeFieldNumber)] = typeof(DeleteRangeResponse),
        [(typeof(ResponseOp), ResponseOp.ResponseTxnFieldNumber)] = typeof(TxnResponse),
    };

    public static bool Knows(Type? type) => s_fields.Keys.Any(field => field.Message == type);

    /// <summary>
    /// Returns an encoded response that has only the header of the given one. Members write the header as the first field; if it
    /// is not there, the result is empty.
    /// </summary>
    public static byte[] HeaderOf(ReadOnlySpan<byte> response) =>
        response is [HeaderTag, ..] ? response[..FirstField(response).End].ToArray() : [];

    /// <summary>
    /// Removes the prefix of the proxy's namespace from all keys in place, and returns the new length of the message.
    /// </summary>
    /// <exception cref="InvalidDataException">The message is malformed.</exception>
    public static int RemovePrefix(Span<byte> message, Type type, ReadOnlySpan<byte> prefix)
    {
        int length = 0;
        for (Span<byte> rest = message; !rest.IsEmpty;)
        {
            (int field, int start, int end) = FirstField(rest);
            Span<byte> kept = rest[..end];
            if (start < end && s_fields.TryGetValue((type, field), out Type? inner))
            {
                kept = rest[start..end];
                if (inner != typeof(byte[]))
                {
                    kept = kept[..RemovePrefix(kept, inner, prefix)];
                }
                else if (kept.StartsWith(prefix))
                {
                    kept = kept[prefix.Length..];
                }

                length += WireFieldWriter.Prefix(message[length..], rest[0], kept.Length);
            }

            kept.CopyTo(message[length..]);
            length += kept.Length;
            rest = rest[end..];
        }

        return length;
    }

    /// <summary>
    /// Returns the number of the message's first field, and the offsets at which its content starts and ends. For a varint, both
    /// are the offset after it. etcd's messages have no other wire types than varints and bytes.
    /// </summary>
    private static (int Number, int Start, int End) FirstField(ReadOnlySpan<byte> message)
    {
        const ulong VarintType = 0, BytesType = 2;
        int start = 0;
        ulong value = 0;
        bool isWhole = Varint.TryRead(message, ref start, out ulong tag) && Varint.TryRead(message, ref start, out value);
        return (tag & 7) switch
        {
            VarintType when isWhole => ((int)(tag >> 3), start, start),
            BytesType when isWhole && value <= (ulong)(message.Length - start) => ((int)(tag >> 3), start, start + (int)value),
            _ => throw new InvalidDataException("the member's response is malformed"),
        };
    }
}
