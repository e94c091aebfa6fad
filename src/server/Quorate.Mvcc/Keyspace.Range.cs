using Google.Protobuf;
using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;

namespace Quorate.Mvcc;

/// <summary>Requests that only read (spec 02 §3, §5). All of these methods are thread-safe.</summary>
internal sealed partial class Keyspace
{
    /// <summary>
    /// Reads a range of keys on this thread. Throws <see cref="EtcdErrors.Compacted"/> or
    /// <see cref="EtcdErrors.FutureRevision"/> if the revision cannot be read. The caller disposes the result.
    /// </summary>
    public RangeResult Range(RangeRequest request)
    {
        using LazyResponse response = BeginRange(request);
        response.Plan();
        return new RangeResult(response);
    }

    /// <summary>
    /// Begins a range request: pins the state that it will read, and returns a response whose keys are looked up later. It throws
    /// as <see cref="Range"/> does. The caller disposes the result.
    /// </summary>
    internal LazyResponse BeginRange(RangeRequest request)
    {
        IndexAndRowsView reading = BeginRead();
        var message = new RangeResponse { Header = new ResponseHeader { Revision = reading.Revision } };
        LazyResponse response = ResponseOf(message, reading);
        try
        {
            if (request.Revision > 0)
            {
                CheckRange(request, reading.Revision, reading.Compacted);
            }

            ReadPosition position = PositionOf(request, reading.Revision);
            response.Read.Require(position);
            response.PlanWith(() => response.StepsOf(message, request, position));
            return response;
        }
        catch
        {
            response.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Begins a transaction that only reads: pins the current state, and returns a response whose comparisons and ranges are
    /// evaluated later. The caller disposes the result.
    /// </summary>
    internal LazyResponse BeginReadTxn(TxnRequest request)
    {
        IndexAndRowsView reading = BeginRead();
        var message = new TxnResponse { Header = new ResponseHeader { Revision = reading.Revision } };
        LazyResponse response = ResponseOf(message, reading);
        foreach (RequestOp operation in request.Success.Concat(request.Failure))
        {
            // Keep each revision that either branch reads available. A range at a compacted revision is skipped here and not
            // refused, because it is an error only if its branch runs.
            if (operation.RequestRange.Revision >= reading.Compacted)
            {
                response.Read.Require(PositionOf(operation.RequestRange, reading.Revision));
            }
        }

        // The function must not capture the state, which would keep its index after the read has ended.
        long compacted = reading.Compacted;
        response.PlanWith(() => ReadTxnSteps(request, response, compacted));
        return response;
    }

    private static ReadPosition PositionOf(RangeRequest request, long current) =>
        new(request.Revision > 0 ? request.Revision : current);

    private static IEnumerable<int> ReadTxnSteps(TxnRequest request, LazyResponse response, long compacted)
    {
        MovableReadHold read = response.Read;
        var message = (TxnResponse)response.Message;
        message.Responses.Clear();
        bool holds = true;
        foreach (Compare compare in request.Compare.TakeWhile(_ => holds))
        {
            holds = TxnComparisons.HoldsWithoutKey(compare);
            foreach (FoundKey key in TxnComparisons.KeysOf(compare, read.Index, read.Revision))
            {
                if (key.TryGet(read.Revision, out Revision revision)
                    && !(holds = TxnComparisons.Holds(compare, read.PartsOf(revision))))
                {
                    break;
                }

                yield return 1 + (compare.Value.Length / RangeScan.BytesPerKey);
            }
        }

        message.Succeeded = holds;
        foreach (RequestOp operation in holds ? request.Success : request.Failure)
        {
            RangeRequest range = operation.RequestRange;
            CheckRange(range, read.Revision, compacted);
            var part = new RangeResponse { Header = new ResponseHeader { Revision = read.Revision } };
            message.Responses.Add(new ResponseOp { ResponseRange = part });
            foreach (int work in response.StepsOf(part, range, PositionOf(range, read.Revision)))
            {
                yield return work;
            }
        }
    }

    private LazyResponse ResponseOf(IMessage message, in IndexAndRowsView reading, bool followsWrite = false) => new(message,
        new MovableReadHold(OldStates, reading.View)
        {
            Holder = "response",
            FollowsWrite = followsWrite,
            Leases = reading.State.Leases,
        },
        reading.State.PageCounts);
}
