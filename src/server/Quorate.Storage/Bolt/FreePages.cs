namespace Quorate.Storage.Bolt;

/// <summary>
/// The free pages of the file, as runs of consecutive pages, and the pages that become free when readers of older states have
/// ended (spec 05 §4.6, §4.7). Only the writing thread uses it.
/// </summary>
internal sealed class FreePages
{
    private const int ComparedLengths = 16;

    private readonly SortedDictionary<ulong, ulong> _lengthByStart = [];
    private readonly Dictionary<ulong, ulong> _startByEnd = [];
    private readonly SortedDictionary<ulong, SortedSet<ulong>> _startsByLength = [];
    private readonly Queue<(ulong Transaction, List<ulong> Pages)> _pending = [];

    /// <summary>The number of pages that can be allocated now.</summary>
    public ulong Count { get; private set; }

    /// <summary>The number of pages that are still needed by readers of older states.</summary>
    public int PendingCount { get; private set; }

    public void Add(ulong start, ulong length)
    {
        if (length == 0)
        {
            return;
        }

        Count += length;
        if (_startByEnd.TryGetValue(start, out ulong before))
        {
            Remove(before);
            length += start - before;
            start = before;
        }

        if (_lengthByStart.TryGetValue(start + length, out ulong after))
        {
            Remove(start + length);
            length += after;
        }

        Insert(start, length);
    }

    /// <summary>Adds all pages that are not marked, except the meta pages.</summary>
    public void AddUnmarked(System.Collections.BitArray marks)
    {
        for (int start = 2, page = 2; page <= marks.Length; page++)
        {
            if (page == marks.Length || marks[page])
            {
                Add((ulong)start, (ulong)(page - start));
                start = page + 1;
            }
        }
    }

    /// <summary>
    /// Allocates a run of pages near the start of the file, so that its end becomes free over time. Returns null if no run is
    /// long enough.
    /// </summary>
    public ulong? Allocate(ulong count)
    {
        if (FindLow(count) is not { } start)
        {
            return null;
        }

        ulong length = _lengthByStart[start];
        Remove(start);
        if (length > count)
        {
            Insert(start + count, length - count);
        }

        Count -= count;
        return start;
    }

    /// <summary>Whether a free run of <paramref name="count"/> pages begins before a page.</summary>
    public bool HasBelow(ulong page, ulong count) => FindLow(count) < page;

    /// <summary>
    /// Finds the lowest run for a single page, the usual case. For more pages, finds the lowest run among the shortest lengths
    /// that fit; a complete search would take too long.
    /// </summary>
    private ulong? FindLow(ulong count)
    {
        if (count == 1)
        {
            foreach (ulong start in _lengthByStart.Keys)
            {
                return start;
            }

            return null;
        }

        ulong? lowest = null;
        int compared = 0;
        foreach ((ulong length, SortedSet<ulong> starts) in _startsByLength)
        {
            if (length >= count)
            {
                lowest = lowest < starts.Min ? lowest : starts.Min;
                if (++compared == ComparedLengths)
                {
                    break;
                }
            }
        }

        return lowest;
    }

    /// <summary>Adds pages that are no longer used from a transaction on. Readers of older states may still need them.</summary>
    public void Free(ulong transaction, List<ulong> pages)
    {
        if (pages.Count > 0)
        {
            _pending.Enqueue((transaction, pages));
            PendingCount += pages.Count;
        }
    }

    /// <summary>
    /// Makes the pages available that were freed by transactions up to the given one. No reader may see an older state than that
    /// transaction's.
    /// </summary>
    public void Release(ulong transaction)
    {
        while (_pending.TryPeek(out (ulong Transaction, List<ulong> Pages) oldest) && oldest.Transaction <= transaction)
        {
            _pending.Dequeue();
            PendingCount -= oldest.Pages.Count;
            oldest.Pages.Sort();
            for (int i = 0; i < oldest.Pages.Count;)
            {
                int end = i + 1;
                while (end < oldest.Pages.Count && oldest.Pages[end] == oldest.Pages[end - 1] + 1)
                {
                    end++;
                }

                Add(oldest.Pages[i], (ulong)(end - i));
                i = end;
            }
        }
    }

    /// <summary>Removes the free pages at the end of the file. Returns the new high-water mark.</summary>
    public ulong Trim(ulong highWater)
    {
        while (_startByEnd.TryGetValue(highWater, out ulong start))
        {
            ulong length = highWater - start;
            Remove(start);
            Count -= length;
            highWater = start;
        }

        return highWater;
    }

    /// <summary>
    /// Marks the pages that the newest state uses. Free pages, and pages that only older states use, are not marked.
    /// </summary>
    public System.Collections.BitArray FindUsed(ulong highWater)
    {
        var used = new System.Collections.BitArray(checked((int)highWater), true);
        foreach ((ulong start, ulong length) in _lengthByStart)
        {
            for (ulong page = start; page < start + length; page++)
            {
                used[(int)page] = false;
            }
        }

        foreach ((_, List<ulong> pages) in _pending)
        {
            foreach (ulong page in pages.Where(page => page < highWater))
            {
                used[(int)page] = false;
            }
        }

        return used;
    }

    private void Insert(ulong start, ulong length)
    {
        _lengthByStart[start] = length;
        _startByEnd[start + length] = start;
        if (!_startsByLength.TryGetValue(length, out SortedSet<ulong>? starts))
        {
            _startsByLength[length] = starts = [];
        }

        starts.Add(start);
    }

    private void Remove(ulong start)
    {
        ulong length = _lengthByStart[start];
        _lengthByStart.Remove(start);
        _startByEnd.Remove(start + length);
        SortedSet<ulong> starts = _startsByLength[length];
        starts.Remove(start);
        if (starts.Count == 0)
        {
            _startsByLength.Remove(length);
        }
    }
}
