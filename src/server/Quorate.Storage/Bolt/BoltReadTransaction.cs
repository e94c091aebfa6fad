namespace Quorate.Storage.Bolt;

/// <summary>
/// A read transaction: one committed state of the database, which does not change. Keys and values are spans over the
/// memory-mapped file and are valid until the transaction is disposed. It is thread-safe, except that only one thread at a time
/// may read a copy with <c>ReadCopy</c> or <c>CopyTo</c>.
/// </summary>
internal sealed unsafe partial class BoltReadTransaction : IDisposable
{
    private readonly BoltDatabase _database;
    private readonly byte* _mapping;
    private readonly BoltMeta _meta;
    private int _disposed;

    internal BoltReadTransaction(BoltDatabase database, byte* mapping, BoltMeta meta)
    {
        _database = database;
        _mapping = mapping;
        _meta = meta;
    }

    /// <summary>The size of a copy of this state in bytes: all pages below the high-water mark.</summary>
    public long Size => (long)_meta.HighWater * _database.PageSize;

    /// <summary>The number of the write transaction that committed this state.</summary>
    public ulong TransactionId => _meta.Transaction;

    /// <summary>The names of all buckets, in ascending order.</summary>
    public IReadOnlyList<byte[]> BucketNames()
    {
        var names = new List<byte[]>();
        var cursor = new BoltCursor(this, Root, 0);
        for (bool more = cursor.First(); more; more = cursor.Next())
        {
            names.Add(cursor.Key.ToArray());
        }

        return names;
    }

    /// <summary>Returns the bucket of a name; null if it does not exist.</summary>
    public BoltBucket? Bucket(ReadOnlySpan<byte> name)
    {
        Page page = Root;
        while (!page.IsLeaf)
        {
            page = PageAt(page.Child(page.FindChild(name)));
        }

        (int index, bool exact) = page.Find(name);
        return exact && page.IsBucket(index) ? BucketOf(page, index) : null;
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _disposed, 1) == 0)
        {
            _database.EndRead(_meta.Transaction);
        }
    }

    internal BoltDatabase Database => _database;

    internal ulong HighWater => _meta.HighWater;

    internal Page Root => PageAt(_meta.Root);

    internal Page PageAt(ulong id) => Page.At(_database, _mapping, id, _meta.HighWater);

    /// <summary>Prefetches the header of a page and its first elements.</summary>
    internal void PrefetchPage(ulong id) =>
        CpuPrefetch.Prefetch(_mapping + ((long)id * _database.PageSize), 16 * Page.ElementSize);

    /// <summary>Calls a function with the id and the number of pages of each node that the tree reaches.</summary>
    /// <param name="leaves">
    /// For the first page of each leaf that is already checked, the number of pages that the leaf occupies; 0 for all other
    /// pages. Those leaves are not read again.
    /// </param>
    internal void VisitPages(Action<ulong, ulong> visit, byte[]? leaves = null) =>
        VisitTree(Root, visit, leaves, isRoot: true, depth: 0);

    /// <summary>
    /// Calls a function with each branch page of every bucket, the bucket's name, and whether the page's children are leaves.
    /// </summary>
    internal void VisitBranches(Action<byte[], Page, bool> visit)
    {
        foreach (byte[] name in BucketNames())
        {
            if (Bucket(name) is { RootId: not 0, Root.IsLeaf: false } bucket)
            {
                Visit(name, bucket.Root, HeightOf(bucket.Root));
            }
        }

        void Visit(byte[] name, Page page, int height)
        {
            visit(name, page.IsLeaf ? throw _database.Damaged(page.Id, "a leaf is among branches") : page, height == 1);
            for (int index = 0; height > 1 && index < page.Count; index++)
            {
                Visit(name, PageAt(page.Child(index)), height - 1);
            }
        }
    }

    /// <summary>Finds a branch page that was located in an earlier state; null if it no longer exists.</summary>
    internal Page? FindBranch(PageLocation place)
    {
        if (Bucket(place.Bucket) is not { RootId: not 0 } bucket)
        {
            return null;
        }

        Page page = bucket.Root;
        while (!page.IsLeaf && page.Id != place.Page)
        {
            page = PageAt(page.Child(page.FindChild(place.Key)));
        }

        return page.IsLeaf ? null : page;
    }

    /// <summary>The number of levels below a page. All leaves are at the same depth, so following one path is enough.</summary>
    private int HeightOf(Page page)
    {
        int height = 0;
        for (; !page.IsLeaf; page = PageAt(page.Child(0)))
        {
            if (++height > BoltCursor.MaxDepth)
            {
                throw _database.Damaged(page.Id, "the tree is too deep");
            }
        }

        return height;
    }

    private BoltBucket BucketOf(Page page, int index)
    {
        ReadOnlySpan<byte> value = page.Value(index);
        if (value.Length < BoltBucket.HeaderSize)
        {
            throw _database.Damaged(page.Id, "a bucket's value is too short");
        }

        ulong root = System.Buffers.Binary.BinaryPrimitives.ReadUInt64LittleEndian(value);
        fixed (byte* start = value)
        {
            // The garbage collector cannot move the value, because it is in the memory mapping.
            return root != 0
                ? new BoltBucket(this, PageAt(root), root)
                : new BoltBucket(this, Page.Inline(_database, start + BoltBucket.HeaderSize, value.Length - BoltBucket.HeaderSize,
                page.Id), 0);
        }
    }

    private void VisitTree(Page page, Action<ulong, ulong> visit, byte[]? leaves, bool isRoot, int depth)
    {
        if (depth > BoltCursor.MaxDepth)
        {
            throw _database.Damaged(page.Id, "the tree is too deep");
        }

        visit(page.Id, page.Pages);
        if (!page.IsLeaf)
        {
            for (int index = 0; index < page.Count; index++)
            {
                ulong child = page.Child(index);
                if (!isRoot && leaves is not null && child < (ulong)leaves.Length && leaves[child] is > 0 and var pages)
                {
                    visit(child, pages);
                }
                else
                {
                    VisitTree(PageAt(child), visit, leaves, isRoot, depth + 1);
                }
            }
        }
        else if (isRoot)
        {
            for (int index = 0; index < page.Count; index++)
            {
                if (page.IsBucket(index) && BucketOf(page, index) is { RootId: not 0 } bucket)
                {
                    VisitTree(PageAt(bucket.RootId), visit, leaves, isRoot: false, depth: 0);
                }
            }
        }
    }
}
