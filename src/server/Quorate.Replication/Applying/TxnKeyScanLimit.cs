using Google.Protobuf;
using Grpc.Core;
using Quorate.Mvcc;
using Quorate.Protocol;

namespace Quorate.Replication.Applying;

/// <summary>
/// Limits how many keys the comparisons and deletions of a writing transaction visit, because all writes of the cluster wait for
/// that. The limit is twice the number of keys in the store, plus a million. Deleted keys count until they are compacted.
/// </summary>
internal static class TxnKeyScanLimit
{
    private const int SpareVisits = 1_000_000;

    /// <summary>Whether a transaction compares or deletes a range of keys.</summary>
    public static bool AppliesTo(TxnRequest txn) => TxnSum.Of(txn,
        static operation => operation.RequestDeleteRange is { RangeEnd.IsEmpty: false } ? 1 : 0,
        static compare => compare.RangeEnd.IsEmpty ? 0 : 1) > 0;

    /// <exception cref="EtcdException">The transaction visits too many keys.</exception>
    public static void Check(TxnRequest txn, Keyspace keyspace)
    {
        long visits = TxnSum.Of(txn,
            operation => operation.RequestDeleteRange is { } delete ? KeysIn(delete.Key, delete.RangeEnd) : 0,
            compare => KeysIn(compare.Key, compare.RangeEnd));
        if (visits > SpareVisits + (2 * keyspace.CountEntries([], null)))
        {
            // The text has no numbers, because the limit depends on keys that the caller may not read.
            throw new EtcdException(StatusCode.ResourceExhausted,
                "etcdserver: the comparisons and deletions of the transaction cover too many keys");
        }

        long KeysIn(ByteString key, ByteString end) => end.Span switch
        {
            [] => 0,
            [0] => keyspace.CountEntries(key.Span, null),
            _ => keyspace.CountEntries(key.Span, end.ToByteArray()),
        };
    }
}
