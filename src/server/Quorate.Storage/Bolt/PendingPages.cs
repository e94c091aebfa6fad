namespace Quorate.Storage.Bolt;

/// <summary>
/// The pages that the newest state no longer uses, until they are free (spec 05 §4.7). A page belongs to the states from the
/// commit that wrote it up to the one before the commit that freed it, and waits only for readers of those. So a reader keeps at
/// most the pages of its own state, however much is written meanwhile. It is thread-safe.
/// </summary>
/// <param name="opened">The newest transaction when the database was opened.</param>
/// <param name="openStates">Returns the transactions that have readers, in ascending order.</param>
internal sealed class PendingPages(ulong opened, Func<ulong[]> openStates)
{
    private readonly Lock _lock = new();

    /// <summary>The pages, by the newest of their states that may still have a reader.</summary>
    private readonly Dictionary<ulong, List<ulong>> _byState = [];
    private List<ulong> _released = [];

    /// <summary>
    /// By page id: the transaction that wrote it, counted from the opening. A number that is too low only keeps a page longer.
    /// </summary>
    private uint[] _written = [];

    /// <summary>Only the writing thread changes it.</summary>
    public int Count { get; private set; }

    public void MarkWritten(ulong transaction, int first, int count)
    {
        lock (_lock)
        {
            if (first + count > _written.Length)
            {
                Array.Resize(ref _written, first + count + (first / 4));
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

    /// <summary>Passes each page of a state without readers on to the next older state that has some, or releases it.</summary>
    private void Release()
    {
        // Ask under the lock. An earlier list could lack a reader of a state whose pages were added since.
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
