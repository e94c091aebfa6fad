using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// A response whose key-value pairs stay in the database until they are sent. Every call that returns pairs has one: a range, a
/// transaction, and a put or deletion with previous values. First it is planned in steps, which finds the pairs and their size.
/// Then an encoder copies them at the client's pace. It must be disposed.
/// </summary>
internal sealed class LazyResponse(IMessage message, MovableReadHold read, PagingCountCache pages) : IDisposable
{
    /// <summary>The memory overhead in bytes of the response to one operation in a transaction.</summary>
    private const int PartSize = 512;

    /// <summary>
    /// The cost of one operation, in units of one visited key. Searching the index for its first key costs more than stepping to
    /// the next key.
    /// </summary>
    private const int WorkPerPart = 4;

    private ResponseRows? _ownRows;
    private Dictionary<object, ResponseRows>? _rowsOfParts;

    /// <summary>Returns the steps of planning, from the first one on; null once the response is planned.</summary>
    private Func<IEnumerable<int>>? _plan;

    /// <summary>
    /// The response message. Its other fields are complete once the response is planned, but its key-value pairs are left out
    /// unless <see cref="ToMessage"/> copies them in.
    /// </summary>
    public IMessage Message => message;

    public MovableReadHold Read => read;

    /// <summary>
    /// The caller's account with the fair scheduler. The memory and time of the read are charged to it if the response cannot be
    /// completed at once.
    /// </summary>
    public Account? Account { get; set; }

    /// <summary>The job in whose turns of the fair scheduler a large response is planned and encoded.</summary>
    public Job Job => field ??= Account!.StartJob();

    /// <summary>The number of all pairs, and their encoded size. Until the response is planned, these are minimums.</summary>
    public (long Count, long Size) Totals
    {
        get
        {
            if (_rowsOfParts is null)
            {
                return _ownRows is null ? default : (Math.Max(_ownRows.Count, _ownRows.Found), _ownRows.Size);
            }

            return (_rowsOfParts.Values.Sum(static rows => Math.Max(rows.Count, rows.Found)),
                _rowsOfParts.Values.Sum(static rows => rows.Size));
        }
    }

    /// <summary>Returns the pairs of the message or of one of its operations; null if it has none.</summary>
    public ResponseRows? RowsOf(IMessage part) => ReferenceEquals(part, message) ? _ownRows
        : _rowsOfParts?.GetValueOrDefault(part);

    /// <summary>
    /// Sets the steps that plan the response, that is, find its pairs and their size. The caller builds them with
    /// <see cref="StepsOf"/>. They are begun anew if the first ones would wait for the disk.
    /// </summary>
    public void PlanWith(Func<IEnumerable<int>> steps) => (_plan, read.IsScanning) = (steps, true);

    /// <summary>
    /// Returns the steps that find the pairs for <paramref name="part"/>, which is the message itself or the response to one of
    /// its operations. Each step yields its work, counted in visited keys. A single key is looked up during this call.
    /// </summary>
    public IEnumerable<int> StepsOf(IMessage part, RangeRequest request, ReadPosition position)
    {
        var scan = new RangeScan(read, request, position, pages);
        if (ReferenceEquals(part, message))
        {
            _ownRows = scan.Rows;
        }
        else
        {
            read.Charge(PartSize);
            (_rowsOfParts ??= new Dictionary<object, ResponseRows>(ReferenceEqualityComparer.Instance))[part] = scan.Rows;
        }

        if (!scan.IsOfOneKey)
        {
            return ScanRange(part, scan);
        }

        scan.ReadOneKey();
        Finish(part, scan);
        return ReferenceEquals(part, message) ? [] : [WorkPerPart];
    }

    /// <summary>
    /// Tries to plan the response (find its pairs and their size) on this thread, with a small amount of work. Returns false if
    /// that was not enough; <see cref="PlanAsync"/> then does the rest.
    /// </summary>
    /// <exception cref="EtcdException">A revision cannot be read, or memory is short.</exception>
    public bool TryPlanAtOnce() => TryFinish(RangeScan.FirstBatch);

    /// <summary>
    /// Like <see cref="TryPlanAtOnce"/>, for a thread that must not wait for the disk. Returns null if it would have to;
    /// <see cref="TryPlanFromDiskAsync"/> then does the same work.
    /// </summary>
    public bool? TryPlanFromCache()
    {
        try
        {
            using var scope = CachedReads.Require();
            return TryPlanAtOnce();
        }
        catch (PageNotCachedException)
        {
            using Lock.Scope step = read.Enter();
            (read.Steps, _ownRows, _rowsOfParts) = (null, null, null);
            return null;
        }
    }

    /// <summary>Runs <see cref="TryPlanAtOnce"/> on a thread that may wait for the disk.</summary>
    public async Task<bool> TryPlanFromDiskAsync(CancellationToken cancellation)
    {
        Prolong();
        await Account!.DiskTurnAsync();
        cancellation.ThrowIfCancellationRequested();
        return TryPlanAtOnce();
    }

    /// <summary>
    /// Plans the response (finds its pairs and their size) in steps. Before each step it waits until the fair scheduler gives the
    /// caller a turn, so that a large read does not delay other callers.
    /// </summary>
    /// <param name="check">Is called before each step, and may end the planning with an exception.</param>
    /// <exception cref="EtcdException">A revision cannot be read, or memory is short.</exception>
    public async Task PlanAsync(CancellationToken cancellation, Action<LazyResponse>? check = null)
    {
        Prolong();
        do
        {
            await Job.TurnAsync();
            cancellation.ThrowIfCancellationRequested();
            check?.Invoke(this);
        }
        while (!TryFinish(RangeScan.Batch));
    }

    /// <summary>Plans the response (finds its pairs and their size) on this thread, however long that takes.</summary>
    public void Plan()
    {
        while (!TryFinish(int.MaxValue))
        {
        }
    }

    /// <inheritdoc cref="MovableReadHold.Prolong"/>
    public void Prolong() => read.Prolong(Account!);

    /// <summary>Plans the response, and copies all pairs into its message. It can be called only once.</summary>
    public IMessage ToMessage()
    {
        Plan();
        using Lock.Scope step = read.Enter();
        CopyPairs(message, _ownRows);
        foreach ((object part, ResponseRows rows) in _rowsOfParts ?? [])
        {
            CopyPairs(part, rows);
        }

        return message;
    }

    /// <summary>
    /// Moves the first pairs of a planned range into the next message of a RangeStream call, within the limits of
    /// <see cref="ResponseRows.SplitOff"/>. Only the last message has the header, the count and the flag <c>More</c>
    /// (spec 02 §3). The result shares this response's <see cref="Read"/>, and so must not be disposed.
    /// </summary>
    public LazyResponse NextStreamMessage(long maxCount, long maxSize)
    {
        using Lock.Scope step = read.Enter();
        ResponseRows rows = _ownRows!.SplitOff(maxCount, maxSize);
        RangeResponse range = _ownRows.Count == 0 ? (RangeResponse)message : new RangeResponse();
        return new LazyResponse(new RangeStreamResponse { RangeResponse = range }, read, pages)
        {
            _rowsOfParts = new(ReferenceEqualityComparer.Instance) { [range] = rows },
        };
    }

    public void Dispose() => read.Dispose();

    /// <summary>Returns the message inside the response to an operation; null if the operation was empty.</summary>
    public static IMessage? ResultOf(ResponseOp operation) => operation.ResponseCase switch
    {
        ResponseOp.ResponseOneofCase.ResponseRange => operation.ResponseRange,
        ResponseOp.ResponseOneofCase.ResponsePut => operation.ResponsePut,
        ResponseOp.ResponseOneofCase.ResponseDeleteRange => operation.ResponseDeleteRange,
        _ => operation.ResponseTxn,
    };

    private static void CopyPairs(object part, ResponseRows? rows)
    {
        for (RowCursor cursor = rows?.Start ?? default; cursor.HasRow; cursor.MoveNext())
        {
            KeyValue pair = KeyValue.Parser.ParseFrom(cursor.Row.Span);
            pair.Value = rows!.KeysOnly ? ByteString.Empty : pair.Value;
            (part as RangeResponse)?.Kvs.Add(pair);
            (part as DeleteRangeResponse)?.PrevKvs.Add(pair);
            (part as PutResponse)?.PrevKv = pair;
        }
    }

    private static IEnumerable<int> ScanRange(IMessage part, RangeScan scan)
    {
        foreach (int work in scan.Steps())
        {
            yield return work;
        }

        Finish(part, scan);
        yield return WorkPerPart;
    }

    private static void Finish(IMessage part, RangeScan scan)
    {
        if (part is RangeResponse range)
        {
            (range.Count, range.More) = (scan.Count, scan.More);
        }
    }

    /// <summary>
    /// Runs planning steps until they have done this much work, counted in visited keys. Returns true if planning has finished.
    /// </summary>
    private bool TryFinish(int work)
    {
        if (_plan is null)
        {
            return true;
        }

        using Lock.Scope step = read.Enter();
        read.ThrowIfEnded();
        for (IEnumerator<int> steps = read.Steps ??= _plan().GetEnumerator(); work > 0; work -= steps.Current)
        {
            if (!steps.MoveNext())
            {
                (_plan, read.Steps, read.IsScanning) = (null, null, false);
                return true;
            }
        }

        return false;
    }
}
