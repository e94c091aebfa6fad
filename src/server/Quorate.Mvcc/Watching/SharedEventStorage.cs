using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Stores the events of long <c>EventList</c> objects once, however many watched ranges they belong to. For a large deletion it
/// stores only references to the keys, which the index holds anyway, and creates each event object when it is read.
/// </summary>
internal sealed class SharedEventStorage : SharedEvents
{
    /// <summary>
    /// The events in order, in pieces called pages. Each page is either a single <c>WatchEvent</c> or a
    /// <see cref="TombstoneList"/>.
    /// </summary>
    private readonly List<object> _pages = [];

    /// <summary>The index of each page's first event.</summary>
    private readonly List<int> _starts = [];

    private WatchEvent? _last;
    private int _count;
    private IndexGarbageTotals _garbage;

    /// <summary>The bytes that the pages before the last one keep of the index.</summary>
    private long _earlierKeyBytes;

    /// <inheritdoc/>
    /// <remarks>Like <c>Bytes</c>, it may include removed events.</remarks>
    public override long DeletedKeyBytes => _earlierKeyBytes + (_pages is [.., TombstoneList last] ? last.KeptBytes : 0);

    public override IndexGarbageTotals Garbage => _garbage;

    public WatchEvent this[int index]
    {
        get
        {
            int page = _starts.BinarySearch(index) is var found && found >= 0 ? found : ~found - 1;
            return _pages[page] is TombstoneList keys
                ? new WatchEvent(new Change(keys[index - _starts[page]], null, 0), keys.Revision) : (WatchEvent)_pages[page];
        }
    }

    /// <summary>
    /// Adds an event and returns its index. If another list has just added the same event, it returns the existing index.
    /// </summary>
    /// <param name="keys">
    /// The key index in which to find a deleted key, so that the page can refer to it. If the key is not there, the page keeps
    /// the event's own copy of the key.
    /// </param>
    public int Add(WatchEvent change, KeyIndexView? keys)
    {
        if (change == _last)
        {
            return _count - 1;
        }

        if (change.Change.IsDelete && _last is { Change.IsDelete: true } && _last.Revision == change.Revision)
        {
            FoundKey? found = keys?.Find(change.Change.Key);
            _garbage = keys?.Garbage ?? default;
            while (_pages[^1] is not TombstoneList page
                || !(found is { } key ? page.TryAdd(key) : page.TryAdd(change.Change.Key)))
            {
                AddPage(new TombstoneList(change.Revision));
            }
        }
        else
        {
            AddPage(change);
        }

        (_last, Bytes) = (change, Bytes + change.Size);
        return _count++;
    }

    /// <summary>
    /// Removes the events of this revision if it is the last one stored. All lists must have removed them first.
    /// </summary>
    public void RemoveRevision(long revision)
    {
        for (_last = null; _count > 0 && this[_count - 1].Revision == revision;)
        {
            _count = _starts[^1];
            _starts.RemoveAt(_starts.Count - 1);
            _pages.RemoveAt(_pages.Count - 1);
        }
    }

    private void AddPage(object page)
    {
        _earlierKeyBytes = DeletedKeyBytes;
        _pages.Add(page);
        _starts.Add(_count);
    }
}
