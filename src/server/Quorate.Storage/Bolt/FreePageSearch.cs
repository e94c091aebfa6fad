using System.Collections;

namespace Quorate.Storage.Bolt;

/// <summary>
/// Finds the free pages of a database while it is in use, and checks the checksums of all other pages. It works in steps. Each
/// step continues at the key where the last one stopped, in the newest state, so no old state has to be kept.
/// </summary>
/// <remarks>
/// At the end, all pages that the search has not marked are free. A page that was in use when the database was opened is always
/// marked: either a transaction has freed it since (<see cref="Exclude"/>), or it is still at the same place in the tree, and the
/// search finds it when it reaches the keys of that page.
/// </remarks>
/// <param name="highWater">
/// The high-water mark when the database was opened. The search ignores the pages from there on: they were allocated since then,
/// so the database already knows which of them are free.
/// </param>
internal sealed class FreePageSearch(BoltDatabase database, ulong highWater)
{
    private readonly BitArray _known = new(checked((int)highWater));
    private Queue<byte[]>? _buckets;
    private byte[] _from = [];

    /// <summary>
    /// The last key that the bucket had when its search began. The search ends there. Otherwise keys that are appended meanwhile
    /// could prolong it without end.
    /// </summary>
    private byte[]? _through;

    /// <summary>Whether all pages that the search has visited so far end with a checksum.</summary>
    public bool IsSealed { get; private set; } = true;

    /// <summary>
    /// Marks pages that a transaction has freed. They reach <see cref="FreePages"/> in the usual way once their readers have
    /// ended, so the search must not add them too.
    /// </summary>
    public void Exclude(List<ulong> pages)
    {
        foreach (ulong page in pages)
        {
            Mark(page, 1);
        }
    }

    /// <summary>Checks about this many pages. Returns false when all are checked.</summary>
    public bool Step(int pages)
    {
        using BoltReadTransaction reader = database.BeginRead();
        if (_buckets is null)
        {
            VisitRoot(reader, reader.Root, 0);
            _buckets = new Queue<byte[]>(reader.BucketNames());
        }

        long left = pages;
        while (_buckets.TryPeek(out byte[]? name))
        {
            if (reader.Bucket(name) is { RootId: not 0 } bucket && !Visit(reader, reader.PageAt(bucket.RootId), 0, ref left))
            {
                return true;
            }

            _buckets.Dequeue();
            _from = [];
            _through = null;
        }

        return false;
    }

    /// <summary>
    /// Adds all pages that the search has not marked as used to the free pages. Call it only after the last step, or pages in use
    /// would be overwritten.
    /// </summary>
    public void AddTo(FreePages free) => free.AddUnmarked(_known);

    private void VisitRoot(BoltReadTransaction reader, Page page, int depth)
    {
        See(page, depth);
        for (int index = 0; !page.IsLeaf && index < page.Count; index++)
        {
            VisitRoot(reader, reader.PageAt(page.Child(index)), depth + 1);
        }
    }

    /// <summary>
    /// Visits the pages of a tree from the key <c>_from</c>, where the previous step stopped, through the key <c>_through</c>.
    /// Returns false if the step has used up the number of pages in <paramref name="left"/>.
    /// </summary>
    private bool Visit(BoltReadTransaction reader, Page page, int depth, ref long left)
    {
        See(page, depth);
        if (page.IsLeaf)
        {
            // A leaf with no key after _from is the one where the previous step stopped. Do not count it again: it may be larger
            // than a whole step, and the search would then never advance.
            ReadOnlySpan<byte> last = page.Count == 0 ? default : page.Key(page.Count - 1);
            if (last.SequenceCompareTo(_from) > 0 && (left -= (long)page.Pages) <= 0)
            {
                _from = last.ToArray();
                return false;
            }

            return true;
        }

        _through ??= LastKey(reader, page);
        for (int index = page.FindChild(_from), end = page.FindChild(_through); index <= end; index++)
        {
            if (!Visit(reader, reader.PageAt(page.Child(index)), depth + 1, ref left))
            {
                return false;
            }
        }

        return true;
    }

    private byte[] LastKey(BoltReadTransaction reader, Page page)
    {
        for (int depth = 0; !page.IsLeaf; depth++)
        {
            See(page, depth);
            page = reader.PageAt(page.Child(page.Count - 1));
        }

        return page.Key(page.Count - 1).ToArray();
    }

    private void See(Page page, int depth)
    {
        if (depth > BoltCursor.MaxDepth)
        {
            throw database.Damaged(page.Id, "the tree is too deep");
        }

        Mark(page.Id, page.Pages);
        IsSealed &= !database.Checksums.IsUnsealed(page.Id);
    }

    private void Mark(ulong start, ulong pages)
    {
        for (ulong page = start; page < Math.Min(start + pages, highWater); page++)
        {
            _known[(int)page] = true;
        }
    }
}
