using Quorate.Protocol;

namespace Quorate.Simulation.Cluster;

/// <summary>
/// Imitates the incomplete permission checks of etcd before 3.4.42, 3.5.28 and 3.6.9. Even-numbered machines use these checks
/// while they emulate an etcd version below 3.7.
/// </summary>
internal static class OldPatch
{
    /// <summary>
    /// Returns a request as the permission check of older etcd releases sees it. That check skips nested transactions, and the
    /// lease and prev_kv fields of a put in a transaction (spec 04 §7.6).
    /// </summary>
    public static InternalRaftRequest CheckedParts(InternalRaftRequest request)
    {
        if (request.Txn is null)
        {
            return request;
        }

        InternalRaftRequest parts = request.Clone();
        foreach (RequestOp operation in parts.Txn.Success.Concat(parts.Txn.Failure))
        {
            if (operation.RequestPut is { } put)
            {
                (put.Lease, put.PrevKv) = (0, false);
            }
            else if (operation.RequestTxn is not null)
            {
                operation.RequestTxn = new TxnRequest();
            }
        }

        return parts;
    }
}
