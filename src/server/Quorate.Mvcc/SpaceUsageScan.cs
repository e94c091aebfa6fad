using Grpc.Core;
using Quorate.Diagnostics.SpaceUse;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Protocol.SpaceUse;

namespace Quorate.Mvcc;

/// <summary>
/// Measures which keys fill a database, in short steps. It holds no read transaction between the steps, so a compaction can
/// remove rows that it has yet to count. The scan then starts over, for at most <c>MaxAttempts</c> attempts in all. The last
/// attempt continues despite a compaction, and its result is then marked as approximate.
/// </summary>
internal sealed class SpaceUsageScan
{
    private const int MaxAttempts = 3;

    private readonly Keyspace _keyspace;
    private readonly SpaceRequest _request;
    private readonly IReadOnlyList<KeyRange> _ranges;
    private readonly ValueLengthCache _lengths;
    private SpaceTally _tally;
    private HistorySizeScan _scan;
    private int _attempt = 1;

    /// <param name="ranges">The parts of the request's prefix to count, in order.</param>
    /// <param name="cachedRows">The capacity of the scan's <see cref="ValueLengthCache"/>. It affects only the speed.</param>
    public SpaceUsageScan(Keyspace keyspace, SpaceRequest request, IReadOnlyList<KeyRange> ranges, int cachedRows)
    {
        (_keyspace, _request, _ranges) = (keyspace, request, ranges);
        _lengths = new ValueLengthCache(keyspace, cachedRows);
        (_tally, _scan) = Start();
    }

    public static KeyRange RangeOf(SpaceRequest request) =>
        new(request.Prefix.IsEmpty ? [0] : request.Prefix.ToByteArray(), KeyRanges.EndOfPrefix(request.Prefix.Span));

    /// <inheritdoc cref="HistorySizeScan.Step"/>
    /// <exception cref="EtcdException">A received snapshot has interrupted the last attempt.</exception>
    public bool Step(int items = HistorySizeScan.ItemsPerStep)
    {
        if (_lengths.Fill(items))
        {
            return true;
        }

        bool hasMore = _scan.Step(items);
        if ((_scan.SawCompaction || _scan.SawReplacement) && _attempt < MaxAttempts)
        {
            _attempt++;
            (_tally, _scan) = Start();
            return true;
        }

        return _scan.SawReplacement
            ? throw new EtcdException(StatusCode.Unavailable, "etcdserver: the database was replaced while it was measured")
            : hasMore;
    }

    /// <summary>Returns the result, after the last step.</summary>
    public SpaceResponse Finish(Backend backend)
    {
        SpaceResponse response = _tally.Finish();
        response.Header = new ResponseHeader { Revision = _scan.Revision };
        response.Approximate = _scan.SawCompaction;
        response.HistoryMemory = _scan.HistoryMemory;
        response.DbSizeInUse = backend.SizeInUse;
        response.DbSize = backend.Size;
        return response;
    }

    private (SpaceTally, HistorySizeScan) Start()
    {
        var tally = new SpaceTally(_request);
        return (tally, new HistorySizeScan(_keyspace, _ranges) { Tally = tally, Lengths = _lengths });
    }
}
