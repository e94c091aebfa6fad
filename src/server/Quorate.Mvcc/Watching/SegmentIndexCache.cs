using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Caches the <c>HistorySegmentIndex</c> objects that scans of the history have built, for later scans. A segment never misses a
/// row, because rows never change and a compaction only removes some. It is thread-safe.
/// </summary>
/// <remarks>
/// After a restart, a whole fleet of clients resumes its watches, and most of the history concerns none of them. With segments,
/// each caller looks up its ranges and fetches only its own rows.
/// </remarks>
/// <param name="limit">Returns the size in bytes from which scans build no more segments for the cache.</param>
internal sealed class SegmentIndexCache(Func<long> limit)
{
    private readonly Lock _lock = new();

    /// <summary>The segments, sorted by their first revision. Segments of concurrent scans may overlap.</summary>
    private readonly List<HistorySegmentIndex> _segments = [];

    /// <summary>The exclusive end of the furthest rows that any scan has read since the cache was cleared.</summary>
    private Revision _scanned;

    public long Bytes { get; private set; }

    /// <summary>
    /// Returns the last segment that starts at or before a row, if it covers that row. If not, returns the first segment that
    /// starts after the row; null if there is none.
    /// </summary>
    public HistorySegmentIndex? AtOrAfter(Revision row)
    {
        lock (_lock)
        {
            int after = FirstAfter(row);
            return after > 0 && row.CompareTo(_segments[after - 1].End) < 0 ? _segments[after - 1]
                : _segments.ElementAtOrDefault(after);
        }
    }

    /// <summary>
    /// Whether a scan that starts at a row should build a segment. That is so only if the cache has room and an earlier scan has
    /// already come further than that row. A single watcher normally reads each row only once, so it builds no segments.
    /// </summary>
    public bool Wants(Revision row)
    {
        lock (_lock)
        {
            return row.CompareTo(_scanned) < 0 && Bytes < limit();
        }
    }

    /// <summary>Records how far a scan has come, and its segment if it has made one.</summary>
    public void Add(Revision end, HistorySegmentIndex? segment)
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
