using Google.Protobuf;
using static Google.Protobuf.WireFormat;

namespace Quorate.Protocol.Wire;

/// <summary>
/// Parses a request without copying its large values. The values of its puts may refer to the given bytes, which must never
/// change. All other fields, and keys in particular, are copies.
/// </summary>
/// <remarks>
/// In protobuf, parsing a message gives the same result as merging its fields one after another. So this class only steps into
/// the large fields that lead to the value of a put. The library parses all other bytes, including all that are malformed.
/// </remarks>
internal static class ZeroCopyRequestParser
{
    /// <summary>
    /// The size in bytes from which a field is referenced instead of copied. Smaller fields are cheaper to copy.
    /// </summary>
    private const int LargeField = 4096;

    /// <summary>Parses the data of a log entry.</summary>
    /// <exception cref="InvalidProtocolBufferException">The data is malformed.</exception>
    public static InternalRaftRequest Parse(ReadOnlyMemory<byte> data) => Merge(new InternalRaftRequest(), data, LargeField);

    /// <summary>
    /// Parses the request of a client. It refers to a value only if that is nearly the whole message. A smaller one would keep
    /// the message in memory beside the copies of its other fields, but the call is charged for only one of the two.
    /// </summary>
    /// <exception cref="InvalidProtocolBufferException">The data is malformed.</exception>
    public static T ParseCall<T>(ReadOnlyMemory<byte> data)
        where T : IMessage, new() => Merge(new T(), data, Math.Max(LargeField, data.Length - LargeField));

    /// <param name="large">The size in bytes from which a value is referenced.</param>
    private static T Merge<T>(T message, ReadOnlyMemory<byte> data, int large)
        where T : IMessage
    {
        ReadOnlySpan<byte> bytes = data.Span;
        int merged = 0;
        var reader = new WireFieldReader(bytes);
        while (bytes.Length - merged > large && reader.MoveNext()
            && reader.Type is WireType.Varint or WireType.LengthDelimited)
        {
            if (reader.Content.Length >= large)
            {
                (int start, int end) = (reader.Extent.Start.Value, reader.Extent.End.Value);
                message.MergeFrom(bytes[merged..start]);
                ReadOnlyMemory<byte> content = data[(end - reader.Content.Length)..end];
                merged = TryMergeField(message, reader.FieldNumber, content, large) ? end : start;
            }
        }

        message.MergeFrom(bytes[merged..]);
        return message;
    }

    /// <summary>
    /// Merges a large field without copying it, if it leads to the value of a put, either a plain one or one in a transaction's
    /// success branch; otherwise returns false. Nested transactions are left to the protobuf library, which limits their depth.
    /// </summary>
    private static bool TryMergeField(IMessage message, int field, ReadOnlyMemory<byte> content, int large)
    {
        switch (message, field)
        {
            case (InternalRaftRequest request, InternalRaftRequest.PutFieldNumber):
                request.Put = Merge(request.Put ?? new PutRequest(), content, large);
                return true;
            case (InternalRaftRequest request, InternalRaftRequest.TxnFieldNumber):
                request.Txn = Merge(request.Txn ?? new TxnRequest(), content, large);
                return true;
            case (TxnRequest txn, TxnRequest.SuccessFieldNumber):
                txn.Success.Add(Merge(new RequestOp(), content, large));
                return true;
            case (RequestOp operation, RequestOp.RequestPutFieldNumber):
                operation.RequestPut = Merge(operation.RequestPut ?? new PutRequest(), content, large);
                return true;
            case (PutRequest put, PutRequest.ValueFieldNumber):
                put.Value = UnsafeByteOperations.UnsafeWrap(content);
                return true;
            default:
                return false;
        }
    }
}
