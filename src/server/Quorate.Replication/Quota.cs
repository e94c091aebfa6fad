using Google.Protobuf.Collections;
using Quorate.Protocol;

namespace Quorate.Replication;

/// <summary>Estimates, as etcd does, how many bytes a request adds to the database (spec 03 §5.2).</summary>
internal static class Quota
{
    private const long PutOverhead = 256;
    private const long LeaseCost = 64;
    private const long Default = 2L * 1024 * 1024 * 1024;

    /// <summary>
    /// Returns the quota in bytes for a value of --quota-backend-bytes; <see cref="long.MaxValue"/> for no quota.
    /// </summary>
    public static long Of(long option) => option switch
    {
        0 => Default,
        < 0 => long.MaxValue,
        _ => option,
    };

    public static long CostOf(InternalRaftRequest request) => request switch
    {
        { Put: { } put } => CostOf(put),
        { Txn: { } txn } => CostOf(txn),
        { LeaseGrant: not null } => LeaseCost,
        _ => 0,
    };

    public static long CostOf(PutRequest put) => PutOverhead + put.Key.Length + put.Value.Length;

    public static long CostOf(TxnRequest txn) => Math.Max(CostOf(txn.Success), CostOf(txn.Failure));

    private static long CostOf(RepeatedField<RequestOp> operations)
    {
        long cost = 0;
        foreach (RequestOp operation in operations.Items())
        {
            cost += operation.RequestCase switch
            {
                RequestOp.RequestOneofCase.RequestPut => CostOf(operation.RequestPut),
                RequestOp.RequestOneofCase.RequestTxn => CostOf(operation.RequestTxn),
                _ => 0,
            };
        }

        return cost;
    }
}
