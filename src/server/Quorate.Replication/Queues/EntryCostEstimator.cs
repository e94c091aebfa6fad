using Quorate.Protocol;

namespace Quorate.Replication.Queues;

/// <summary>
/// Estimates the work of replicating and applying log entries. The unit is a byte of data; other work counts as the bytes that
/// take about as long.
/// </summary>
internal static class EntryCostEstimator
{
    /// <summary>The cost of an entry without its data.</summary>
    public const int PerEntry = 1024;

    /// <summary>
    /// The additional cost of each operation in a transaction, and of each key that the revocation of a lease deletes.
    /// </summary>
    public const int PerKey = 256;

    private const int PerMicrosecond = 64;
    private const int MaxSmall = 4 * 1024;
    private const int MaxMedium = 64 * 1024;

    public static long Of(TimeSpan time) => (long)time.TotalMicroseconds * PerMicrosecond;

    public static long Of(int bytes, int keys = 0) => PerEntry + bytes + ((long)keys * PerKey);

    /// <summary>
    /// Returns the number of operations that a transaction may run. Of its two branches, and of those of each nested transaction,
    /// the longer one counts.
    /// </summary>
    public static int KeysOf(TxnRequest txn) => Math.Max(KeysOf(txn.Success), KeysOf(txn.Failure));

    public static ProposalQueueClass KindOf(InternalRaftRequest request, long cost) => cost switch
    {
        _ when IsOpenEnded(request.Put) || IsOpenEnded(request.DeleteRange) || IsOpenEnded(request.Txn) =>
            ProposalQueueClass.OpenEnded,
        <= MaxSmall => ProposalQueueClass.Small,
        <= MaxMedium => ProposalQueueClass.Medium,
        _ => ProposalQueueClass.Large,
    };

    private static int KeysOf(IList<RequestOp> branch)
    {
        int keys = 0;
        for (int index = 0; index < branch.Count; index++)
        {
            keys += branch[index].RequestTxn is { } inner ? KeysOf(inner) : 1;
        }

        return keys;
    }

    /// <summary>
    /// A put with ignore_value writes the stored value again, so the size of the request does not bound its cost.
    /// </summary>
    private static bool IsOpenEnded(PutRequest? put) => put is { IgnoreValue: true };

    private static bool IsOpenEnded(DeleteRangeRequest? delete) => delete is { RangeEnd.IsEmpty: false };

    private static bool IsOpenEnded(TxnRequest? txn) => txn is not null
        && (txn.Compare.Any(compare => !compare.RangeEnd.IsEmpty)
            || txn.Success.Any(IsOpenEnded) || txn.Failure.Any(IsOpenEnded));

    private static bool IsOpenEnded(RequestOp operation) =>
        IsOpenEnded(operation.RequestPut) || IsOpenEnded(operation.RequestDeleteRange) || IsOpenEnded(operation.RequestTxn);
}
