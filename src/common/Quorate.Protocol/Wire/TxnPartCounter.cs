using static Google.Protobuf.WireFormat;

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
        // Every field of a transaction counts: it is a comparison, an operation or unknown. In an operation, only unknown fields
        // count. They take memory because the parser keeps them.
        int nested = 0, known = 0;
        var reader = new WireFieldReader(message);
        while (depth > 0 && reader.MoveNext())
        {
            if (reader.Type == WireType.LengthDelimited)
            {
                bool isNested = isTxn
                    ? reader.FieldNumber is TxnRequest.SuccessFieldNumber or TxnRequest.FailureFieldNumber
                    : reader.FieldNumber == RequestOp.RequestTxnFieldNumber;
                nested += isNested ? Count(reader.Content, !isTxn, depth - 1) : 0;
                known += !isTxn && reader.FieldNumber <= RequestOp.RequestTxnFieldNumber ? 1 : 0;
            }
        }

        return reader.FieldCount - known + nested;
    }
}
