using Quorate.Protocol;

namespace Quorate.Simulation.Cluster;

/// <summary>
/// Imitates the permission checks of etcd's patch releases before 3.4.42, 3.5.28 and 3.6.9. Machines with an even number use
/// these checks while they run as a version below 3.7.
/// </summary>
internal static class OldPatch
{
    /// <summary>
    /// Returns a request without the parts for which the old patch releases check no permissions: nested transactions, and the
    /// lease and prev_kv of a put in a transaction (spec 04 §7.6).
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
