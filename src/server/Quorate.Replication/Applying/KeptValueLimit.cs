using Google.Protobuf;
using Google.Protobuf.Collections;
using Grpc.Core;
using Quorate.Mvcc;
using Quorate.Protocol;

namespace Quorate.Replication.Applying;

/// <summary>
/// Limits the values that the puts of a transaction keep with ignore_value. Every member writes them again, and holds all of them
/// in memory until the entry is applied and committed. So a tiny request could end every member, and again at each start.
/// </summary>
internal static class KeptValueLimit
{
    private const int MaxMebibytes = 16;

    /// <summary>Whether a transaction keeps several values. A single one may have any size that a put can write.</summary>
    public static bool AppliesTo(TxnRequest txn) => Sum(txn, static _ => 1) > 1;

    /// <exception cref="EtcdException">The values are too large.</exception>
    public static void Check(TxnRequest txn, Keyspace keyspace)
    {
        if (AppliesTo(txn) && Sum(txn, key => keyspace.ValueLengthOf(key.Span)) > MaxMebibytes << 20)
        {
            throw new EtcdException(StatusCode.ResourceExhausted,
                $"etcdserver: the puts of the transaction keep more than {MaxMebibytes} MiB of values");
        }
    }

    /// <summary>Adds up the sizes of all kept values, with the larger one of each two branches.</summary>
    private static long Sum(TxnRequest txn, Func<ByteString, long> sizeOf) =>
        Math.Max(Sum(txn.Success, sizeOf), Sum(txn.Failure, sizeOf));

    private static long Sum(RepeatedField<RequestOp> branch, Func<ByteString, long> sizeOf)
    {
        long sum = 0;
        foreach (RequestOp operation in branch.Items())
        {
            sum += operation switch
            {
                { RequestPut: { IgnoreValue: true } put } => sizeOf(put.Key),
                { RequestTxn: { } nested } => Sum(nested, sizeOf),
                _ => 0,
            };
        }

        return sum;
    }
}
