using Quorate.Protocol;

namespace Quorate.Simulation.Cluster;

/// <summary>The rules of etcd before 3.4.42, 3.5.28 and 3.6.9, which every second machine below 3.7 follows.</summary>
internal static class OldPatch
{
    /// <summary>
    /// In a transaction, these versions check no permissions for nested transactions, or for the lease and prev_kv of a put
    /// (spec 04 §7.6).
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
