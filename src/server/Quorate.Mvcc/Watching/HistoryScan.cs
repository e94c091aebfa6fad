using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Visits the rows of some key ranges in the order of their revisions. The database is ordered by revision, so finding them
/// normally means reading all rows. Where an earlier scan has left a <c>HistorySegmentIndex</c> in the cache, this scan looks up
/// its keys there and fetches only the matching rows. Elsewhere it reads all rows, and may leave a segment itself. So callers
/// share the work of scanning without waiting for each other, whenever and wherever they start.
/// </summary>
/// <param name="compacted">
/// The revision up to which a compaction may have removed rows from <paramref name="store"/>. No segment is made for these rows,
/// because it could be incomplete.
/// </param>
internal sealed class HistoryScan(SegmentIndexCache cache, BackendView store, long compacted, List<KeyRange> ranges,
    RowVisitor visit)
{
    /// <summary>
    /// A segment with fewer rows is not cached, because so few rows are cheap to scan again. Without a minimum, each caller would
    /// add a tiny segment for the newest revisions.
    /// </summary>
    private const int MinSegmentRows = 64;

    private const int MaxSearches = 2048;

    private readonly List<Revision> _found = [];
    private readonly BoltFinder? _finder = store.Finder();

    /// <summary>The range of rows that remains to be visited: the next row, and the exclusive end.</summary>
    private (Revision Next, Revision End) _rows;

    private bool _isStopped;

    /// <summary>
    /// Visits the rows of the revisions from <paramref name="first"/> through <paramref name="last"/>. To keep the call short, it
    /// ends at an earlier revision once it has made <c>MaxSearches</c> searches in segments. Returns the last revision that it
    /// has covered. If the visitor has stopped the scan by returning false, the result may be later than that.
    /// </summary>
    public long Run(long first, long last)
    {
        _rows = (StartOf(first), StartOf(last + 1));
        for (int searches = 0; !_isStopped && IsAhead(_rows.Next);)
        {
            HistorySegmentIndex? segment = cache.AtOrAfter(_rows.Next);
            if (segment is null || segment.Start.CompareTo(_rows.Next) > 0)
            {
                ScanGap(segment?.Start ?? _rows.End);
                continue;
            }

            Search(segment);
            if ((searches += ranges.Count) >= MaxSearches)
            {
                _rows.End = Earlier(_rows.End, StartOf(_rows.Next.Main + (_rows.Next.Sub > 0 ? 1 : 0)));
            }
        }

        return _rows.End.Main - 1;
    }

    private static Revision StartOf(long main) => new(main, 0, false);

    private static Revision Earlier(Revision one, Revision other) => one.CompareTo(other) < 0 ? one : other;

    private bool IsAhead(Revision row) => row.CompareTo(_rows.Next) >= 0 && row.CompareTo(_rows.End) < 0;

    private void Search(HistorySegmentIndex segment)
    {
        if (!segment.TryFind(ranges, _found))
        {
            Scan(segment.End);
            return;
        }

        foreach (Revision row in _found)
        {
            if (!_isStopped && IsAhead(row) && row.CompareTo(segment.End) < 0)
            {
                _rows.Next = row with { Sub = row.Sub + 1 };
                _isStopped = store.TryGetRow(row.Main, row.Sub, out Row value, _finder, row.IsTombstone)
                    && !visit(row.Main, row.Sub, row.IsTombstone, value.Span);
            }
        }

        _rows.Next = segment.End;
    }

    private void ScanGap(Revision end)
    {
        HistorySegmentIndex? segment = _rows.Next.Main > compacted && cache.Wants(_rows.Next) ? new(_rows.Next) : null;
        Scan(_rows.Next.Main > compacted ? end : Earlier(end, StartOf(compacted + 1)), segment);
        segment = segment?.Count >= MinSegmentRows ? segment : null;
        segment?.Seal(_rows.Next);
        cache.Add(_rows.Next, segment);
    }

    /// <summary>
    /// Visits each remaining row before <paramref name="end"/>, and adds it to the segment if one is given. It stops earlier if
    /// the visitor returns false or the segment is full.
    /// </summary>
    private void Scan(Revision end, HistorySegmentIndex? segment = null)
    {
        end = Earlier(end, _rows.End);
        store.VisitRows(_rows.Next.Main, (main, sub, isTombstone, value) =>
        {
            var row = new Revision(main, (int)sub, isTombstone);
            bool continues = row.CompareTo(end) < 0 && segment?.TryAdd(row, RowCodec.Decode(value).Key) != false
                && !(_isStopped = !visit(main, sub, isTombstone, value));
            end = continues ? end : Earlier(end, row);
            return continues;
        }, _rows.Next.Sub);
        _rows.Next = end;
    }
}
