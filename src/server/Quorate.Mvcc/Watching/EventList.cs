using System.Collections;
using Quorate.Fairness;

namespace Quorate.Mvcc.Watching;

/// <summary>Events in the order of their revisions, with their size. All watchers that want all of them share the list.</summary>
/// <remarks>
/// One small request can delete any number of keys, on all members at once. So a long list has pages instead of one large array,
/// and holds such deletions as mere references to their keys, which the index has anyway. Their events are made as they are read.
/// </remarks>
internal sealed class EventList : IReadOnlyList<WatchEvent>
{
    private const int PageSize = 1024;

    private object?[] _firstPage = new object[1];

    /// <summary>An item is an event, or the key of a deletion at the revision of the page's first event.</summary>
    private List<object?[]>? _laterPages;

    public int Count { get; private set; }

    /// <summary>The number of events that the pages have room for.</summary>
    public int Capacity => _firstPage.Length + (PageSize * (_laterPages?.Count ?? 0));

    /// <summary>The approximate memory use in bytes, or more.</summary>
    public long Bytes { get; private set; }

    /// <summary>What counts the events, or did so last; null if nothing has.</summary>
    public EventMemory? Memory { get; set; }

    /// <summary>
    /// The size of the list itself in bytes, if <see cref="Memory"/> was reserved for another list; otherwise 0.
    /// </summary>
    public long UncountedBytes { get; set; }

    public WatchEvent this[int index]
    {
        get
        {
            ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual((uint)index, (uint)Count, nameof(index));
            object?[] page = PageOf(index);
            object item = page[index % PageSize]!;
            return item as WatchEvent ?? new WatchEvent(new Change((byte[])item, null, 0), RevisionOf(page));
        }
    }

    /// <summary>Counts the events for a queue, unless they are counted already. Returns null if memory is short.</summary>
    public EventMemory? TryHold(Account account, OutputQueue queue)
    {
        lock (this)
        {
            return Memory?.TryJoin(queue) == true ? Memory : Memory = EventMemory.TryReserve(account, queue, Bytes);
        }
    }

    public void Append(WatchEvent change)
    {
        if (Count == Capacity && Count < PageSize)
        {
            Array.Resize(ref _firstPage, 2 * Count);
        }
        else if (Count == Capacity)
        {
            (_laterPages ??= []).Add(new object[PageSize]);
        }

        object?[] page = PageOf(Count);
        int place = Count % PageSize;
        bool isKeyEnough = page != _firstPage && place > 0 && change.Change.IsDelete && change.Revision == RevisionOf(page);
        page[place] = isKeyEnough ? change.Change.Key : change;
        (Count, Bytes) = (Count + 1, Bytes + change.Size);
    }

    /// <summary>Removes the events of a revision from the end.</summary>
    public void RemoveRevision(long revision)
    {
        while (Count > 0 && this[^1] is var last && last.Revision == revision)
        {
            (Count, Bytes) = (Count - 1, Bytes - last.Size);
            PageOf(Count)[Count % PageSize] = null;
        }
    }

    public IEnumerator<WatchEvent> GetEnumerator()
    {
        for (int index = 0; index < Count; index++)
        {
            yield return this[index];
        }
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private static long RevisionOf(object?[] page) => ((WatchEvent)page[0]!).Revision;

    private object?[] PageOf(int index) => index < PageSize ? _firstPage : _laterPages![(index / PageSize) - 1];
}
