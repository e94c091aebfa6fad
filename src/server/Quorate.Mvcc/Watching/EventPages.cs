namespace Quorate.Mvcc.Watching;

/// <summary>
/// Holds the events of long lists once, however many watched ranges they belong to. It has pages instead of one large array. A
/// large deletion takes only references to its keys, which the index has anyway, and its events are made as they are read.
/// </summary>
internal sealed class EventPages : SharedEvents
{
    private const int PageSize = 1024;

    /// <summary>An item is an event, or the key of a deletion at the revision of the page's first event.</summary>
    private readonly List<object[]> _pages = [];

    private WatchEvent? _last;
    private int _count;

    public WatchEvent this[int index]
    {
        get
        {
            object[] page = _pages[index / PageSize];
            object item = page[index % PageSize];
            return item as WatchEvent ?? new WatchEvent(new Change((byte[])item, null, 0), RevisionOf(page));
        }
    }

    /// <summary>Adds an event unless it is the last one already, and returns its index.</summary>
    public int Add(WatchEvent change)
    {
        if (change == _last)
        {
            return _count - 1;
        }

        int place = _count % PageSize;
        if (place == 0)
        {
            _pages.Add(new object[PageSize]);
        }

        bool isKeyEnough = place > 0 && change.Change.IsDelete && change.Revision == RevisionOf(_pages[^1]);
        _pages[^1][place] = isKeyEnough ? change.Change.Key : change;
        (_last, Bytes) = (change, Bytes + change.Size);
        return _count++;
    }

    /// <summary>Frees the events of a revision at the end, after all lists have removed them.</summary>
    public void RemoveRevision(long revision)
    {
        for (_last = null; _count > 0 && this[_count - 1].Revision == revision;)
        {
            int place = --_count % PageSize;
            Array.Clear(_pages[^1], place, 1);
            if (place == 0)
            {
                _pages.RemoveAt(_pages.Count - 1);
            }
        }
    }

    private static long RevisionOf(object[] page) => ((WatchEvent)page[0]).Revision;
}
