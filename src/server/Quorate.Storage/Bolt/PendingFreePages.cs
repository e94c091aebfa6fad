namespace Quorate.Storage.Bolt;

/// <summary>
/// The pages that the newest state no longer uses, but that cannot be reused yet because a reader may need them (spec 05 §4.7).
/// It is thread-safe.
/// </summary>
/// <remarks>
/// No page may be overwritten while a reader can reach it, or that reader would silently see other data. A page belongs to the
/// states from the commit that wrote it up to the one before the commit that freed it. New readers always begin at the newest
/// state, so once none of those states has a reader, none ever will, and the page is released. A reader therefore keeps at most
/// the pages of its own state, however much is written meanwhile.
/// </remarks>
/// <param name="opened">The newest transaction when the database was opened.</param>
/// <param name="openStates">Returns the transactions that have readers, in ascending order.</param>
internal sealed class PendingFreePages(ulong opened, Func<ulong[]> openStates)
{
    private readonly Lock _lock = new();

    /// <summary>The waiting pages, each under the newest state that contains it and may still have a reader.</summary>
    private readonly Dictionary<ulong, List<ulong>> _byState = [];
    private List<ulong> _released = [];

    /// <summary>
    /// For each page id, the transaction that last wrote the page, as an offset from the transaction at the opening. A number
    /// that is too low is harmless: the page is only kept longer than necessary.
    /// </summary>
    private uint[] _written = [];

    /// <summary>
    /// The number of pages here: those that wait for readers, and released ones that <c>TakeReleased</c> has not returned yet.
    /// Only the writing thread changes it.
    /// </summary>
    public int Count { get; private set; }

    public void MarkWritten(ulong transaction, int first, int count)
    {
        lock (_lock)
        {
            if (first + count > _written.Length)
            {
                uint[] larger = LargeAllocation.Array<uint>(first + count + (first / 4));
                _written.CopyTo(larger, 0);
                _written = larger;
            }

            _written.AsSpan(first, count).Fill(uint.CreateSaturating(transaction - opened));
        }
    }

    /// <summary>Adds the pages that a transaction has freed. New readers must already see that transaction.</summary>
    public void Add(ulong transaction, List<ulong> pages)
    {
        lock (_lock)
        {
            PagesOf(transaction - 1).AddRange(pages);
            Count += pages.Count;
        }
    }

    /// <summary>Returns the number of pages that readers keep at this moment.</summary>
    public int CountHeld()
    {
        lock (_lock)
        {
            Release();
            return Count - _released.Count;
        }
    }

    /// <summary>Removes and returns the pages that no reader needs.</summary>
    public List<ulong> TakeReleased()
    {
        lock (_lock)
        {
            Release();
            List<ulong> released = _released;
            (_released, Count) = ([], Count - released.Count);
            return released;
        }
    }

    public List<ulong> ToList()
    {
        lock (_lock)
        {
            return [.. _released, .. _byState.Values.SelectMany(pages => pages)];
        }
    }

    /// <summary>
    /// Handles the pages of each state that has no readers any more. A page that is also part of the next older state with
    /// readers now waits for that state. All others are released.
    /// </summary>
    private void Release()
    {
        // Get the list of open states under the lock. A list from before could lack a reader that has begun since, on a state
        // whose pages were then added here. Those pages would be released while that reader uses them.
        ulong[] open = openStates();
        foreach (ulong state in _byState.Keys.ToArray())
        {
            int place = Array.BinarySearch(open, state), older = ~place - 1;
            if (place < 0 && _byState.Remove(state, out List<ulong>? pages))
            {
                foreach (ulong page in pages)
                {
                    (older >= 0 && WriterOf(page) <= open[older] ? PagesOf(open[older]) : _released).Add(page);
                }
            }
        }
    }

    private ulong WriterOf(ulong page) => opened + (page < (ulong)_written.Length ? _written[page] : 0);

    private List<ulong> PagesOf(ulong state) =>
        _byState.TryGetValue(state, out List<ulong>? pages) ? pages : _byState[state] = [];
}
