using Grpc.Core;
using Quorate.Fairness;
using Quorate.Mvcc;
using Quorate.Protocol;

namespace Quorate.Replication.Applying;

/// <summary>
/// Limits the total size of the stored values that the puts of a transaction keep with ignore_value. Every member writes these
/// values again, and holds all of them in memory until the entry is applied and committed. Without the limit, a tiny request
/// could make every member run out of memory, and again at each restart, when the entry is replayed.
/// </summary>
internal static class IgnoreValuePutLimit
{
    private const int MaxMebibytes = 16;

    /// <summary>Whether a transaction keeps several values. A single one may have any size that a put can write.</summary>
    public static bool AppliesTo(TxnRequest txn) =>
        TxnSum.Of(txn, static operation => operation.RequestPut is { IgnoreValue: true } ? 1 : 0) > 1;

    /// <exception cref="EtcdException">The values are too large.</exception>
    public static void Check(TxnRequest txn, Keyspace keyspace, HeapPlan heap)
    {
        long mebibytes = Math.Min(MaxMebibytes, heap.LargestWrite >> 20);
        if (AppliesTo(txn) && TxnSum.Of(txn, KeptBytes) > mebibytes << 20)
        {
            throw new EtcdException(StatusCode.ResourceExhausted,
                $"etcdserver: the puts of the transaction keep more than {mebibytes} MiB of values"
                + (mebibytes < MaxMebibytes ? ", for which the members lack memory" : ""));
        }

        long KeptBytes(RequestOp operation) =>
            operation.RequestPut is { IgnoreValue: true } put ? keyspace.ValueLengthOf(put.Key.Span) : 0;
    }
}
