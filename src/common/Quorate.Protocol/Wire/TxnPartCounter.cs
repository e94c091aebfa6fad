namespace Quorate.Protocol.Wire;

/// <summary>
/// Counts the comparisons and operations of an encoded transaction, including those of nested ones. A part that is two bytes long
/// when encoded takes hundreds when parsed, so a server needs this number before it parses the request.
/// </summary>
internal static class TxnPartCounter
{
    /// <summary>The memory that a part takes when it is parsed and answered, in bytes.</summary>
    public const int ParsedSize = 400;

    /// <summary>The parser refuses messages that are nested deeper.</summary>
    private const int MaxDepth = 100;

    private const int VarintType = 0;
    private const int Fixed64Type = 1;
    private const int BytesType = 2;
    private const int Fixed32Type = 5;

    /// <summary>Returns the number of parts. For a malformed message, it counts those before the error.</summary>
    public static int Count(ReadOnlySpan<byte> txn) => Count(txn, isTxn: true, MaxDepth);

    /// <param name="isTxn">False if the message is an operation.</param>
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

            // Unknown fields are kept by the parser, so they count too.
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
