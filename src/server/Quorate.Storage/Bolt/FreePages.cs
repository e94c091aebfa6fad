namespace Quorate.Storage.Bolt;

/// <summary>The free pages of the file, as runs of consecutive pages (spec 05 §4.6). Only the writing thread uses it.</summary>
internal sealed class FreePages
{
    private const int ComparedLengths = 16;

    private readonly SortedDictionary<ulong, ulong> _lengthByStart = [];
    private readonly Dictionary<ulong, ulong> _startByEnd = [];
    private readonly SortedDictionary<ulong, SortedSet<ulong>> _startsByLength = [];

    /// <summary>The number of pages that can be allocated now.</summary>
    public ulong Count { get; private set; }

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

    /// <summary>
    /// Whether <c>Allocate</c> would return a run of <paramref name="count"/> pages that begins before the given page.
    /// </summary>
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

    /// <summary>
    /// Marks the pages with these ids as free, joining consecutive ones into runs. It sorts the given list in place.
    /// </summary>
    public void Add(List<ulong> pages)
    {
        pages.Sort();
        for (int start = 0, end = 1; start < pages.Count; end++)
        {
            if (end == pages.Count || pages[end] != pages[end - 1] + 1)
            {
                Add(pages[start], (ulong)(end - start));
                start = end;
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
    public System.Collections.BitArray FindUsed(ulong highWater, PendingFreePages pending)
    {
        var used = new System.Collections.BitArray(checked((int)highWater), true);
        foreach ((ulong start, ulong length) in _lengthByStart)
        {
            for (ulong page = start; page < start + length; page++)
            {
                used[(int)page] = false;
            }
        }

        foreach (ulong page in pending.ToList().Where(page => page < highWater))
        {
            used[(int)page] = false;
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
