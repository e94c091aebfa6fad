using Quorate.Protocol;
using Quorate.Protocol.Wire;
using Quorate.Raft.Messages;
using static Google.Protobuf.WireFormat;

namespace Quorate.Replication.Applying;

/// <summary>
/// Recognises entries that are applied in less time than the applier's thread takes to wake up. The thread that queues such
/// entries applies them itself.
/// </summary>
internal static class InlineApplyPolicy
{
    private const int MaxEntries = 16;
    private const int MaxBytes = 64 * 1024;

    /// <summary>The most fields that a message may have, which limits the operations of a transaction.</summary>
    private const int MaxFields = 16;

    private delegate bool FieldTest(int number, ReadOnlySpan<byte> content);

    /// <summary>
    /// Whether the entries are few and small, and each is a put or a transaction that touches single keys only.
    /// </summary>
    public static bool AreQuick(IReadOnlyList<Entry> entries)
    {
        bool areQuick = entries.Count <= MaxEntries;
        for (int index = 0, bytes = 0; areQuick && index < entries.Count; index++)
        {
            areQuick = entries[index] is { Type: EntryType.Normal, Data: { IsEmpty: false } data }
                && (bytes += data.Length) <= MaxBytes && All(data.Span, IsQuickInRequest);
        }

        return areQuick;
    }

    private static bool IsQuickInRequest(int number, ReadOnlySpan<byte> content) => number switch
    {
        InternalRaftRequest.HeaderFieldNumber or InternalRaftRequest.PutFieldNumber => true,
        InternalRaftRequest.TxnFieldNumber => All(content, IsQuickInTxn),
        _ => false,
    };

    private static bool IsQuickInTxn(int number, ReadOnlySpan<byte> content) => number == TxnRequest.CompareFieldNumber
        ? All(content, (inner, _) => inner != Compare.RangeEndFieldNumber)
        : All(content, IsOfOneKey);

    private static bool IsOfOneKey(int number, ReadOnlySpan<byte> content) => number switch
    {
        RequestOp.RequestPutFieldNumber => true,
        RequestOp.RequestRangeFieldNumber => All(content, (inner, _) => inner != RangeRequest.RangeEndFieldNumber),
        RequestOp.RequestDeleteRangeFieldNumber => All(content, (inner, _) => inner != DeleteRangeRequest.RangeEndFieldNumber),
        _ => false,
    };

    /// <summary>
    /// Whether all length-delimited fields of an encoded message pass a test. It is false if the message is malformed or has too
    /// many fields. It reads the bytes in place, because parsing would copy the values.
    /// </summary>
    private static bool All(ReadOnlySpan<byte> message, FieldTest test)
    {
        var reader = new WireFieldReader(message);
        while (reader.MoveNext())
        {
            bool passes = reader.Type == WireType.Varint
                || (reader.Type == WireType.LengthDelimited && test(reader.FieldNumber, reader.Content));
            if (!passes || reader.HasWideTag || reader.FieldCount > MaxFields)
            {
                return false;
            }
        }

        return reader.IsAtEnd;
    }
}
