using Google.Protobuf;
using Google.Protobuf.Collections;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Server.Api.Calls;

/// <summary>Checks the form of requests before anything is proposed or read (spec 02 §3 to §5).</summary>
internal static class RequestValidation
{
    private const int LeastMaxParts = 32_768;

    public static void Check(RangeRequest request)
    {
        if (request.Key.IsEmpty)
        {
            throw EtcdErrors.EmptyKey;
        }

        if (request.SortOrder is < 0 or > RangeRequest.Types.SortOrder.Descend
            || request.SortTarget is < 0 or > RangeRequest.Types.SortTarget.Value)
        {
            throw EtcdErrors.InvalidSortOption;
        }
    }

    public static void Check(PutRequest request)
    {
        if (request.Key.IsEmpty)
        {
            throw EtcdErrors.EmptyKey;
        }

        if (request.IgnoreValue && !request.Value.IsEmpty)
        {
            throw EtcdErrors.ValueIsProvided;
        }

        if (request.IgnoreLease && request.Lease != 0)
        {
            throw EtcdErrors.LeaseIsProvided;
        }
    }

    public static void Check(DeleteRangeRequest request)
    {
        if (request.Key.IsEmpty)
        {
            throw EtcdErrors.EmptyKey;
        }
    }

    public static void Check(TxnRequest request, int maxOperations)
    {
        CheckForm(request, maxOperations);
        CheckDuplicates(request.Success);
        CheckDuplicates(request.Failure);
    }

    /// <summary>
    /// Throws if a transaction has too many parts, that is, comparisons and operations, including all nested ones. etcd limits
    /// only the length of each list, so deep nesting multiplies the total, and every member would have to parse the huge result.
    /// The maximum is so high that a transaction with one level of nesting passes whenever it keeps etcd's limit.
    /// </summary>
    public static void CheckParts(int parts, int maxOperations)
    {
        if (parts > Math.Max(LeastMaxParts, 2L * maxOperations * maxOperations))
        {
            throw new RpcException(new Status(EtcdErrors.TooManyOperations.Code, EtcdErrors.TooManyOperations.Message));
        }
    }

    /// <summary>
    /// Whether both branches of a transaction contain only ranges, so that it does not have to go through the Raft log. As in
    /// etcd, a nested transaction counts as a write even if it only reads.
    /// </summary>
    public static bool IsReadOnly(TxnRequest request) =>
        OnlyReads(request.Success, isSerializable: false) && OnlyReads(request.Failure, isSerializable: false);

    /// <summary>Whether any branch of a transaction, or of one that is nested in it, has a put or a deletion.</summary>
    public static bool MayWrite(TxnRequest request) => request.Success.Concat(request.Failure)
        .Any(static operation => operation.RequestTxn is { } inner ? MayWrite(inner) : operation.RequestRange is null);

    public static bool IsSerializable(TxnRequest request) =>
        OnlyReads(request.Success, isSerializable: true) && OnlyReads(request.Failure, isSerializable: true);

    private static bool OnlyReads(RepeatedField<RequestOp> branch, bool isSerializable)
    {
        foreach (RequestOp operation in branch.Items())
        {
            if (operation.RequestRange is not { } range || (isSerializable && !range.Serializable))
            {
                return false;
            }
        }

        return true;
    }

    private static void CheckForm(TxnRequest request, int maxOperations)
    {
        int operations = Math.Max(request.Compare.Count, Math.Max(request.Success.Count, request.Failure.Count));
        if (operations > maxOperations)
        {
            throw EtcdErrors.TooManyOperations;
        }

        foreach (Compare compare in request.Compare.Items())
        {
            if (compare.Key.IsEmpty)
            {
                throw EtcdErrors.EmptyKey;
            }
        }

        CheckForm(request.Success, maxOperations, operations);
        CheckForm(request.Failure, maxOperations, operations);
    }

    private static void CheckForm(RepeatedField<RequestOp> branch, int maxOperations, int operations)
    {
        foreach (RequestOp operation in branch.Items())
        {
            switch (operation.RequestCase)
            {
                case RequestOp.RequestOneofCase.RequestRange:
                    Check(operation.RequestRange);
                    break;
                case RequestOp.RequestOneofCase.RequestPut:
                    Check(operation.RequestPut);
                    break;
                case RequestOp.RequestOneofCase.RequestDeleteRange:
                    Check(operation.RequestDeleteRange);
                    break;
                case RequestOp.RequestOneofCase.RequestTxn:
                    CheckForm(operation.RequestTxn, maxOperations - operations);
                    break;
                default:
                    throw EtcdErrors.KeyNotFound;
            }
        }
    }

    private static void CheckDuplicates(RepeatedField<RequestOp> branch)
    {
        int puts = 0, others = 0;
        foreach (RequestOp operation in branch.Items())
        {
            puts += operation.RequestCase == RequestOp.RequestOneofCase.RequestPut ? 1 : 0;
            others += operation.RequestCase is RequestOp.RequestOneofCase.RequestTxn
                or RequestOp.RequestOneofCase.RequestDeleteRange ? 1 : 0;
        }

        // Only a branch with several puts, a deletion or a nested transaction gets the full check for keys that are written
        // twice, which allocates sets of keys. Most transactions write a single key, and skip it.
        if (others > 0 || puts > 1)
        {
            CheckDuplicates(branch, out _, out _);
        }
    }

    /// <summary>
    /// Throws if a branch puts a key twice, or both puts and deletes it, and returns the keys that it puts and deletes. The order
    /// of nested transactions affects which conflicts are found, as in etcd (spec 02 §5.3).
    /// </summary>
    private static void CheckDuplicates(RepeatedField<RequestOp> branch, out HashSet<ByteString> puts,
        out TxnDeleteRanges deletes)
    {
        puts = [];
        deletes = new TxnDeleteRanges();
        foreach (RequestOp operation in branch.Items())
        {
            if (operation.RequestDeleteRange is { } delete)
            {
                deletes.Add(delete.Key, delete.RangeEnd);
            }
        }

        foreach (RequestOp operation in branch.Items())
        {
            if (operation.RequestTxn is not { } nested)
            {
                continue;
            }

            CheckDuplicates(nested.Success, out HashSet<ByteString> thenPuts, out TxnDeleteRanges thenDeletes);
            CheckDuplicates(nested.Failure, out HashSet<ByteString> elsePuts, out TxnDeleteRanges elseDeletes);
            thenPuts.UnionWith(elsePuts);
            foreach (ByteString key in thenPuts)
            {
                if (puts.Contains(key) || deletes.Contains(key))
                {
                    throw EtcdErrors.DuplicateKey;
                }
            }

            puts.UnionWith(thenPuts);
            deletes.Add(thenDeletes);
            deletes.Add(elseDeletes);
        }

        foreach (RequestOp operation in branch.Items())
        {
            if (operation.RequestPut is { } put && (deletes.Contains(put.Key) || !puts.Add(put.Key)))
            {
                throw EtcdErrors.DuplicateKey;
            }
        }
    }
}
