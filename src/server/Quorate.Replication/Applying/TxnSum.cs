using Google.Protobuf.Collections;
using Quorate.Protocol;

namespace Quorate.Replication.Applying;

/// <summary>
/// Adds up a quantity, such as a size, over the comparisons and operations of a transaction, including nested transactions. Only
/// one of two branches runs, so the one with the larger sum counts.
/// </summary>
internal static class TxnSum
{
    /// <param name="ofOperation">Measures an operation that is not a transaction.</param>
    /// <param name="ofComparison">Measures a comparison; null if comparisons do not count.</param>
    public static long Of(TxnRequest txn, Func<RequestOp, long> ofOperation, Func<Compare, long>? ofComparison = null)
    {
        long sum = Math.Max(Of(txn.Success, ofOperation, ofComparison), Of(txn.Failure, ofOperation, ofComparison));
        foreach (Compare compare in txn.Compare.Items())
        {
            sum += ofComparison?.Invoke(compare) ?? 0;
        }

        return sum;
    }

    private static long Of(RepeatedField<RequestOp> branch, Func<RequestOp, long> ofOperation, Func<Compare, long>? ofComparison)
    {
        long sum = 0;
        foreach (RequestOp operation in branch.Items())
        {
            sum += operation.RequestTxn is { } nested ? Of(nested, ofOperation, ofComparison) : ofOperation(operation);
        }

        return sum;
    }
}
