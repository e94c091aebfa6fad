using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;

namespace Quorate.Mvcc;

/// <summary>
/// Transactions (spec 02 §5). Comparisons and checks use the state before the transaction. Each operation sees the effects of the
/// operations before it.
/// </summary>
internal sealed partial class Keyspace
{
    /// <summary>Applies a transaction, whose format must be valid. If it throws, nothing has changed.</summary>
    private TxnResponse ApplyTxn(TxnRequest request)
    {
        // Evaluate all comparisons, also those of nested transactions, before the first change.
        List<bool> path = [];
        Evaluate(request, path);
        int place = 0;
        Check(request, path, ref place);
        place = 0;
        TxnResponse response = Run(request, path, ref place);
        CompleteRevision();
        response.Header = new ResponseHeader { Revision = _state.Revision };
        return response;
    }

    /// <summary>
    /// Throws if any branch of a transaction reads a compacted or future revision, judging by this member's present state. It is
    /// thread-safe, and is called before the transaction is proposed.
    /// </summary>
    public void CheckRanges(TxnRequest request)
    {
        foreach (RequestOp operation in request.Success.Concat(request.Failure))
        {
            switch (operation.RequestCase)
            {
                case RequestOp.RequestOneofCase.RequestRange:
                    CheckRange(operation.RequestRange, Revision, CompactedRevision);
                    break;
                case RequestOp.RequestOneofCase.RequestTxn:
                    CheckRanges(operation.RequestTxn);
                    break;
            }
        }
    }

    private void Evaluate(TxnRequest request, List<bool> path)
    {
        bool succeeded = true;
        foreach (Compare compare in request.Compare.Items())
        {
            succeeded = succeeded && HoldsNow(compare);
        }

        path.Add(succeeded);
        foreach (RequestOp operation in (succeeded ? request.Success : request.Failure).Items())
        {
            if (operation.RequestCase == RequestOp.RequestOneofCase.RequestTxn)
            {
                Evaluate(operation.RequestTxn, path);
            }
        }
    }

    private bool HoldsNow(Compare compare)
    {
        if (compare.RangeEnd.IsEmpty)
        {
            return Index.Find(compare.Key.Span) is { IsLive: true } only
                ? HoldsNow(compare, only)
                : TxnComparisons.HoldsWithoutKey(compare);
        }

        bool holds = TxnComparisons.HoldsWithoutKey(compare);
        foreach (FoundKey key in TxnComparisons.KeysOf(compare, Index.Working, _state.Revision))
        {
            if (key.IsLive && !(holds = HoldsNow(compare, key)))
            {
                break;
            }
        }

        return holds;
    }

    private bool HoldsNow(Compare compare, FoundKey key)
    {
        if (compare.Target is not (Compare.Types.CompareTarget.Value or Compare.Types.CompareTarget.Lease))
        {
            // The index has the key's version and its create and mod revisions. Reading the row could make all writes wait for
            // the disk.
            return TxnComparisons.Holds(compare,
                new RowParts { Created = key.Created, Modified = key.Newest.Main, Version = key.Version });
        }

        BackendView view = _backend.AcquireView();
        try
        {
            return TxnComparisons.Holds(compare, RowCodec.Decode(RowFetcher.Fetch(view, key.Newest).Span));
        }
        finally
        {
            view.Release();
        }
    }

    private void Check(TxnRequest request, List<bool> path, ref int place)
    {
        foreach (RequestOp operation in (path[place++] ? request.Success : request.Failure).Items())
        {
            switch (operation.RequestCase)
            {
                case RequestOp.RequestOneofCase.RequestRange:
                    CheckRange(operation.RequestRange, _state.Revision, CompactedRevision);
                    break;
                case RequestOp.RequestOneofCase.RequestPut:
                    CheckPut(operation.RequestPut);
                    break;
                case RequestOp.RequestOneofCase.RequestTxn:
                    Check(operation.RequestTxn, path, ref place);
                    break;
            }
        }
    }

    /// <summary>
    /// Throws if a range request names a future or compacted revision. A negative revision below <paramref name="compacted"/>
    /// counts as compacted, which is the rule inside transactions. Outside of them it means the current revision, so
    /// <c>BeginRange</c> checks only positive ones.
    /// </summary>
    private static void CheckRange(RangeRequest request, long current, long compacted)
    {
        if (request.Revision > current)
        {
            throw EtcdErrors.FutureRevision;
        }

        if (request.Revision != 0 && request.Revision < compacted)
        {
            throw EtcdErrors.Compacted;
        }
    }

    private TxnResponse Run(TxnRequest request, List<bool> path, ref int place)
    {
        bool succeeded = path[place++];
        var response = new TxnResponse { Succeeded = succeeded };
        foreach (RequestOp operation in (succeeded ? request.Success : request.Failure).Items())
        {
            var answer = new ResponseOp();
            switch (operation.RequestCase)
            {
                case RequestOp.RequestOneofCase.RequestRange:
                    answer.ResponseRange = new RangeResponse { Header = new ResponseHeader { Revision = ReadRevision } };
                    NoteRead(answer.ResponseRange, operation.RequestRange);
                    break;
                case RequestOp.RequestOneofCase.RequestPut:
                    answer.ResponsePut = PutCore(operation.RequestPut);
                    answer.ResponsePut.Header = new ResponseHeader { Revision = NextRevision };
                    break;
                case RequestOp.RequestOneofCase.RequestDeleteRange:
                    answer.ResponseDeleteRange = DeleteCore(operation.RequestDeleteRange);
                    answer.ResponseDeleteRange.Header = new ResponseHeader { Revision = ReadRevision };
                    break;
                case RequestOp.RequestOneofCase.RequestTxn:
                    answer.ResponseTxn = Run(operation.RequestTxn, path, ref place);
                    answer.ResponseTxn.Header = new ResponseHeader();
                    break;
            }

            response.Responses.Add(answer);
        }

        return response;
    }
}
