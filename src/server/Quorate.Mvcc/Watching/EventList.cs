using System.Collections;
using Quorate.Fairness;

namespace Quorate.Mvcc.Watching;

/// <summary>Events in the order of their revisions, with their size. All watchers that want all of them share the list.</summary>
/// <remarks>
/// One small request can delete any number of keys, on all members at once. So a list holds only its first events
/// itself, and the others as runs in pages that it shares with the lists of other ranges.
/// </remarks>
internal sealed class EventList : IReadOnlyList<WatchEvent>
{
    private const int MostOwn = 1024;

    private WatchEvent?[] _own = new WatchEvent[1];
    private EventPages? _pages;

    /// <summary>Where each run of consecutive events begins, in this list and in the pages.</summary>
    private List<(int Index, int InPages)>? _runs;

    public int Count { get; private set; }

    /// <summary>About the number of references that the list takes if its pages are its own.</summary>
    public int Capacity => Math.Max(_own.Length, Count);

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
            return index < MostOwn ? _own[index]! : _pages![IndexInPages(index)];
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

    /// <param name="pages">The same variable for all lists that are filled together. It is set when one needs pages.</param>
    public void Append(WatchEvent change, ref EventPages? pages)
    {
        if (Count < MostOwn)
        {
            Array.Resize(ref _own, Count == _own.Length ? 2 * Count : _own.Length);
            _own[Count] = change;
        }
        else
        {
            int inPages = (_pages = pages ??= new EventPages()).Add(change);
            if ((_runs ??= []) is not [.., var run] || run.InPages + Count - run.Index != inPages)
            {
                _runs.Add((Count, inPages));
            }
        }

        (Count, Bytes) = (Count + 1, Bytes + change.Size);
    }

    /// <summary>Removes the events of a revision from the end.</summary>
    public void RemoveRevision(long revision)
    {
        while (Count > 0 && this[^1] is var last && last.Revision == revision)
        {
            (Count, Bytes) = (Count - 1, Bytes - last.Size);
        }

        _own.AsSpan(Math.Min(Count, _own.Length)).Clear();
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

    private int IndexInPages(int index)
    {
        // No run equals the probe, so the search gives the run after the wanted one.
        (int first, int inPages) = _runs![~_runs.BinarySearch((index, int.MaxValue)) - 1];
        return inPages + index - first;
    }
}
