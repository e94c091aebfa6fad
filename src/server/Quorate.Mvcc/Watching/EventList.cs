using System.Collections;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc.Watching;

/// <summary>Events in the order of their revisions, with their size. All watchers that want all of them share the list.</summary>
/// <remarks>
/// One small request can delete any number of keys, and all members apply it at the same time. An object for each event could
/// then exhaust the memory of all of them. So a list stores only its first events itself. The others are in a
/// <c>SharedEventStorage</c> (the "pages"), which the lists of all watched ranges share, and the list records only which runs of
/// them belong to it. A deletion can also be divided among many short lists. These then store their own events compactly too,
/// but not in the shared pages: a stalled watcher of a few keys would keep the whole deletion in memory, and delay the others.
/// </remarks>
internal sealed class EventList : SharedEvents, IReadOnlyList<WatchEvent>
{
    private const int MostOwn = 1024;
    private const int MostOwnBytes = 1 << 20;

    /// <summary>So few events take less memory as objects than in a compact storage of their own.</summary>
    private const int FewEvents = 4;

    private WatchEvent?[] _objects = new WatchEvent[1];
    private int _objectCount;

    /// <summary>The list's own events that follow those in <see cref="_objects"/>; null if there are none.</summary>
    private SharedEventStorage? _compact;

    /// <summary>
    /// If this list is a selection from another one: the indexes of its events in that list's <see cref="_compact"/>. Keeping the
    /// events themselves would give each watcher a copy of every key.
    /// </summary>
    private List<short>? _selected;
    private int _ownCount;
    private SharedEventStorage? _pages;

    /// <summary>
    /// For each run of this list's events that are consecutive in the shared <c>SharedEventStorage</c>: the index of its first
    /// event in this list, and in that store.
    /// </summary>
    private List<(int Index, int InPages)>? _runs;

    public int Count { get; private set; }

    public override long DeletedKeyBytes => _compact?.DeletedKeyBytes ?? 0;

    public override IndexGarbageTotals Garbage => _compact?.Garbage ?? default;

    /// <summary>
    /// The object for which the memory budget is charged: the shared <c>SharedEventStorage</c> if the list uses one, otherwise
    /// the list itself.
    /// </summary>
    public SharedEvents Held => _pages ?? (SharedEvents)this;

    /// <summary>
    /// The size in bytes of the list's own arrays if <c>SelectFor</c> made it for a single watcher; otherwise 0. The charge for
    /// the shared events does not cover these arrays.
    /// </summary>
    public long UncountedBytes { get; private set; }

    public WatchEvent this[int index]
    {
        get
        {
            ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual((uint)index, (uint)Count, nameof(index));
            return index switch
            {
                _ when index < _objectCount => _objects[index]!,
                _ when index < _ownCount => _compact![IndexInCompact(index)],
                _ => _pages![IndexInPages(index)],
            };
        }
    }

    /// <summary>
    /// Appends an event. The first events are stored in the list itself, and later ones in <paramref name="pages"/>.
    /// </summary>
    /// <param name="bytesOfAllLists">The size of the events so far in all lists that share <paramref name="pages"/>.</param>
    /// <param name="pages">
    /// The store that all lists of one revision, or of one read of the history, share. The caller passes the same variable for
    /// each list. It is null until the first list needs it.
    /// </param>
    /// <param name="keys">The index in which deleted keys can be found, as for <see cref="SharedEventStorage.Add"/>.</param>
    public void Append(WatchEvent change, long bytesOfAllLists, ref SharedEventStorage? pages, KeyIndexView? keys = null)
    {
        bool isDelete = change.Change.IsDelete;
        if (Count > _ownCount || Count >= MostOwn || (isDelete && Bytes >= MostOwnBytes))
        {
            pages ??= new SharedEventStorage();
            pages.Bytes += _pages is null ? Bytes : 0;
            AppendPaged(change, pages, pages.Add(change, keys));
        }
        else if (_compact is not null || (isDelete && bytesOfAllLists >= MostOwnBytes && Count >= FewEvents))
        {
            (_compact ??= new SharedEventStorage()).Add(change, keys);
            CountOwn(change);
        }
        else
        {
            AppendObject(change);
        }
    }

    /// <summary>Returns the events that a watcher wants and has not received yet; null if there are none.</summary>
    public EventList? SelectFor(Watcher watcher)
    {
        long next = watcher.Next;
        if (Count == 0 || this[^1].Revision < next)
        {
            return null;
        }

        if (watcher.WantsAll && this[0].Revision >= next)
        {
            return this;
        }

        EventList? selected = null;
        for (int index = 0; index < Count; index++)
        {
            WatchEvent change = this[index];
            if (change.Revision < next || !watcher.Wants(change.Change.Key, change.Change.IsDelete))
            {
                continue;
            }

            selected ??= new EventList();
            if (index < _objectCount)
            {
                selected.AppendObject(change);
            }
            else if (index < _ownCount)
            {
                selected._compact = _compact;
                (selected._selected ??= []).Add((short)IndexInCompact(index));
                selected.CountOwn(change);
            }
            else
            {
                selected.AppendPaged(change, _pages!, IndexInPages(index));
            }
        }

        selected?.UncountedBytes = (8L * (selected._objects.Length + (selected._runs?.Capacity ?? 0)))
            + (sizeof(short) * (selected._selected?.Capacity ?? 0));
        return selected?.Count == Count ? this : selected;
    }

    /// <summary>Removes the events of this revision if it is the last one in the list.</summary>
    public void RemoveRevision(long revision)
    {
        while (Count > 0 && this[^1] is var last && last.Revision == revision)
        {
            (Count, Bytes) = (Count - 1, Bytes - last.Size);
        }

        _ownCount = Math.Min(Count, _ownCount);
        _objects.AsSpan(_objectCount = Math.Min(Count, _objectCount)).Clear();
        _compact?.RemoveRevision(revision);
        _runs?.RemoveAll(run => run.Index >= Count);
    }

    public IEnumerator<WatchEvent> GetEnumerator()
    {
        for (int index = 0; index < Count; index++)
        {
            yield return this[index];
        }
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private void AppendObject(WatchEvent change)
    {
        Array.Resize(ref _objects, Count == _objects.Length ? 2 * Count : _objects.Length);
        _objects[_objectCount++] = change;
        CountOwn(change);
    }

    private void CountOwn(WatchEvent change) => (Count, Bytes) = (++_ownCount, Bytes + change.Size);

    private int IndexInCompact(int index) => _selected?[index - _objectCount] ?? (index - _objectCount);

    private void AppendPaged(WatchEvent change, SharedEventStorage pages, int inPages)
    {
        if ((_runs ??= []) is not [.., var run] || run.InPages + Count - run.Index != inPages)
        {
            _runs.Add((Count, inPages));
        }

        (_pages, Count, Bytes) = (pages, Count + 1, Bytes + change.Size);
    }

    private int IndexInPages(int index)
    {
        // The search value sorts after every run that starts at or before the index, and equals none. So the search returns the
        // complement of the following run's position.
        (int first, int inPages) = _runs![~_runs.BinarySearch((index, int.MaxValue)) - 1];
        return inPages + index - first;
    }
}
