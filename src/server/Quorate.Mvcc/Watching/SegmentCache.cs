using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// The segments that scans of the history have left for later ones. They stay true, because rows never change and a compaction
/// only removes some. It is thread-safe.
/// </summary>
/// <param name="limit">Returns the size in bytes from which it takes no more segments.</param>
internal sealed class SegmentCache(Func<long> limit)
{
    private readonly Lock _lock = new();

    /// <summary>By their start. Those of concurrent scans may overlap.</summary>
    private readonly List<HistorySegment> _segments = [];

    /// <summary>The furthest that a scan has come.</summary>
    private Revision _scanned;

    public long Bytes { get; private set; }

    /// <summary>Returns the segment that has a row, else the next one after it; null if there is none.</summary>
    public HistorySegment? AtOrAfter(Revision row)
    {
        lock (_lock)
        {
            int after = FirstAfter(row);
            return after > 0 && row.CompareTo(_segments[after - 1].End) < 0 ? _segments[after - 1]
                : _segments.ElementAtOrDefault(after);
        }
    }

    /// <summary>Whether a scan from a row on should leave a segment. A lone watcher never goes back, and leaves none.</summary>
    public bool Wants(Revision row)
    {
        lock (_lock)
        {
            return row.CompareTo(_scanned) < 0 && Bytes < limit();
        }
    }

    /// <summary>Records how far a scan has come, and its segment if it has made one.</summary>
    public void Add(Revision end, HistorySegment? segment)
    {
        lock (_lock)
        {
            _scanned = end.CompareTo(_scanned) > 0 ? end : _scanned;
            if (segment is not null && AtOrAfter(segment.Start)?.Start.CompareTo(segment.Start) != 0)
            {
                _segments.Insert(FirstAfter(segment.Start), segment);
                Bytes += segment.Bytes;
            }
        }
    }

    public void Clear()
    {
        lock (_lock)
        {
            _segments.Clear();
            (_scanned, Bytes) = (default, 0);
        }
    }

    private int FirstAfter(Revision row)
    {
        int low = 0;
        for (int high = _segments.Count; low < high;)
        {
            int middle = (low + high) / 2;
            (low, high) = _segments[middle].Start.CompareTo(row) <= 0 ? (middle + 1, high) : (low, middle);
        }

        return low;
    }
}
