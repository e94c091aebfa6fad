namespace Quorate.Protocol.Wire;

/// <summary>
/// Counts the comparisons and operations of an encoded transaction, including those of nested ones. A part that is two bytes long
/// when encoded takes hundreds when parsed, so a server needs this number before it parses the request.
/// </summary>
internal static class TxnPartCounter
{
    /// <summary>The estimated memory that one comparison or operation takes when it is parsed and answered, in bytes.</summary>
    public const int ParsedSize = 400;

    /// <summary>
    /// The depth of nested messages at which counting stops, because the protobuf parser refuses deeper ones anyway.
    /// </summary>
    private const int MaxDepth = 100;

    private const int VarintType = 0;
    private const int Fixed64Type = 1;
    private const int BytesType = 2;
    private const int Fixed32Type = 5;

    /// <summary>
    /// Returns the number of comparisons, operations and unknown fields. For a malformed message, it counts those before the
    /// error.
    /// </summary>
    public static int Count(ReadOnlySpan<byte> txn) => Count(txn, isTxn: true, MaxDepth);

    /// <param name="isTxn">
    /// True if the message is a TxnRequest; false if it is a RequestOp, one operation of a transaction.
    /// </param>
    private static int Count(ReadOnlySpan<byte> message, bool isTxn, int depth)
    {
        int count = 0, position = 0;
        while (depth > 0 && Varint.TryRead(message, ref position, out ulong tag))
        {
            (int field, int type) = ((int)((uint)tag >> 3), (int)(tag & 7));
            ulong number = 0;
            if (type is VarintType or BytesType && !Varint.TryRead(message, ref position, out number))
            {
                break;
            }

            // The parser uses only the lower 32 bits of a length.
            uint length = type switch { BytesType => (uint)number, Fixed64Type => 8, Fixed32Type => 4, _ => 0 };
            if (length > message.Length - position)
            {
                break;
            }

            // Every field of a transaction counts: it is a comparison, an operation or unknown. In an operation, only unknown
            // fields count, which are those numbered above the nested transaction. They take memory because the parser keeps
            // them.
            count += isTxn || field > RequestOp.RequestTxnFieldNumber ? 1 : 0;
            bool isNested = isTxn
                ? field is TxnRequest.SuccessFieldNumber or TxnRequest.FailureFieldNumber
                : field == RequestOp.RequestTxnFieldNumber;
            count += isNested && type == BytesType ? Count(message.Slice(position, (int)length), !isTxn, depth - 1) : 0;
            position += (int)length;
        }

        return count;
    }
}
