using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Storage.Bolt;

/// <summary>
/// Asserts that no page is overwritten while a reader can reach it. Its record is independent of the free and pending pages, and
/// has an entry for every page that was written or freed, so only simulators and tests use it. Only the writing thread calls it.
/// </summary>
internal sealed class PageReuseCheck
{
    private const ulong NotFreed = ulong.MaxValue;

    /// <summary>The transactions that wrote and freed each page. One from before the opening counts as written by 0.</summary>
    private readonly Dictionary<ulong, (ulong Written, ulong Freed)> _pages = [];

    /// <param name="readers">The transactions whose states have readers.</param>
    public void Write(ulong transaction, ulong first, int count, ulong[] readers)
    {
        for (ulong page = first; page < first + (ulong)count; page++)
        {
            (ulong written, ulong freed) = _pages.GetValueOrDefault(page);
            Require(freed != NotFreed, $"page {page} would be overwritten before it was freed");
            Require(!readers.Any(state => state >= written && state < freed),
                $"page {page} would be overwritten while a reader holds it");
            _pages[page] = (transaction, NotFreed);
        }
    }

    public void Free(ulong transaction, List<ulong> pages)
    {
        foreach (ulong page in pages)
        {
            (ulong written, ulong freed) = _pages.GetValueOrDefault(page, (0UL, NotFreed));
            Require(freed == NotFreed, $"page {page} would be freed twice");
            _pages[page] = (written, transaction);
        }
    }
}
