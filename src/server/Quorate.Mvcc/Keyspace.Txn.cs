using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Protocol;

namespace Quorate.Mvcc;

/// <summary>
/// Transactions (spec 02 §5). Comparisons and checks use the state before the transaction. Each operation sees the effects of the
/// operations before it.
/// </summary>
public sealed partial class Keyspace
{
    /// <summary>Applies a transaction, whose format must be valid. If it throws, nothing has changed.</summary>
    public TxnResponse Txn(TxnRequest request)
    {
        // Evaluate all comparisons, also those of nested transactions, before the first change.
        List<bool> path = [];
        Evaluate(request, path);
        int place = 0;
        if (!IsPlanted(Bug.TransactionsStopHalfway))
        {
            Check(request, path, ref place);
        }

        place = 0;
        TxnResponse response = Run(request, path, ref place);
        CompleteRevision();
        response.Header = new ResponseHeader { Revision = _state.Revision };
        return response;
    }

    /// <summary>Runs a transaction that only reads, all of it on one view of the store. It is thread-safe.</summary>
    public TxnResponse ReadTxn(TxnRequest request)
    {
        StoreReading reading = BeginRead();
        try
        {
            long revision = reading.Revision;
            bool succeeded = request.Compare.All(compare => Holds(compare, reading.Root, reading.Rows, revision));
            var response = new TxnResponse { Header = new ResponseHeader { Revision = revision }, Succeeded = succeeded };
            foreach (RequestOp operation in succeeded ? request.Success : request.Failure)
            {
                CheckRange(operation.RequestRange, revision, reading.Compacted);
                response.Responses.Add(new ResponseOp { ResponseRange = Read(reading, operation.RequestRange).ToResponse() });
            }

            return response;
        }
        finally
        {
            reading.Rows.Release();
        }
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
        if (compare.RangeEnd.IsEmpty
            && compare.Target is not (Compare.Types.CompareTarget.Value or Compare.Types.CompareTarget.Lease))
        {
            // The index has these numbers. Reading the row could make all writes wait for the disk.
            return Holds(compare, Index.Find(compare.Key.Span) is { IsLive: true } key
                ? new RowParts { Created = key.Created, Modified = key.Newest.Main, Version = key.Version }
                : default);
        }

        BackendView view = _backend.AcquireView();
        try
        {
            return Holds(compare, Index.Working, view, _state.Revision);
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
    /// Throws if a range in a transaction cannot be read. Here a negative revision is an error; in a plain range request it means
    /// the current revision.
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
                    if (IsPlanted(Bug.TransactionsStopHalfway))
                    {
                        CheckRange(operation.RequestRange, _state.Revision, CompactedRevision);
                    }

                    answer.ResponseRange = RangeInside(operation.RequestRange);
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

    private RangeResponse RangeInside(RangeRequest request)
    {
        var reading = new StoreReading(_state, ReadRevision, _state.Compacted, Index.Working, _backend.AcquireView());
        using RangeResult result = Read(reading, request);
        return result.ToResponse();
    }

    private static bool Holds(Compare compare, KeyIndexView root, BackendView view, long revision)
    {
        if (compare.RangeEnd.IsEmpty)
        {
            Revision? newest =
                root.Find(compare.Key.Span) is { } history && history.TryGet(revision, out Revision found) ? found : null;
            return Holds(compare, newest, view);
        }

        var range = new KeyRange(compare.Key.ToByteArray(), compare.RangeEnd.ToByteArray());
        bool any = false;
        foreach (KeyEntry history in root.Range(range.Start, range.Below))
        {
            if (history.TryGet(revision, out Revision found))
            {
                any = true;
                if (!Holds(compare, found, view))
                {
                    return false;
                }
            }
        }

        return any || Holds(compare, (Revision?)null, view);
    }

    private static bool Holds(Compare compare, Revision? revision, BackendView view)
    {
        if (revision is null && compare.Target == Compare.Types.CompareTarget.Value)
        {
            // If the key does not exist, every comparison of its value is false, even "not equal".
            return false;
        }

        return Holds(compare, revision is { } found ? RowCodec.Decode(RowOf(view, found).Span) : default);
    }

    private static bool Holds(Compare compare, RowParts row)
    {
        bool isGiven(Compare.TargetUnionOneofCase member) => compare.TargetUnionCase == member;
        int order = compare.Target switch
        {
            Compare.Types.CompareTarget.Version =>
                row.Version.CompareTo(isGiven(Compare.TargetUnionOneofCase.Version) ? compare.Version : 0),
            Compare.Types.CompareTarget.Create =>
                row.Created.CompareTo(isGiven(Compare.TargetUnionOneofCase.CreateRevision) ? compare.CreateRevision : 0),
            Compare.Types.CompareTarget.Mod =>
                row.Modified.CompareTo(isGiven(Compare.TargetUnionOneofCase.ModRevision) ? compare.ModRevision : 0),
            Compare.Types.CompareTarget.Value =>
                row.Value.SequenceCompareTo(isGiven(Compare.TargetUnionOneofCase.Value) ? compare.Value.Span : default),
            Compare.Types.CompareTarget.Lease =>
                row.Lease.CompareTo(isGiven(Compare.TargetUnionOneofCase.Lease) ? compare.Lease : 0),
            _ => 0,
        };
        return compare.Result switch
        {
            Compare.Types.CompareResult.Equal => order == 0,
            Compare.Types.CompareResult.Greater => order > 0,
            Compare.Types.CompareResult.Less => order < 0,
            Compare.Types.CompareResult.NotEqual => order != 0,
            _ => true,
        };
    }
}
