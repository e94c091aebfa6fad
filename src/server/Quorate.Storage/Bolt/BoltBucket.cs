namespace Quorate.Storage.Bolt;

/// <summary>A bucket in the snapshot of one read transaction: a sorted map from byte strings to byte strings.</summary>
internal sealed class BoltBucket
{
    /// <summary>
    /// The size in bytes of a bucket's header: the id of its root page and a sequence number (spec 05 §4.4). The content of a
    /// small bucket follows the header directly ("inline").
    /// </summary>
    internal const int HeaderSize = 16;

    private readonly BoltReadTransaction _transaction;
    private readonly Page _root;

    internal BoltBucket(BoltReadTransaction transaction, Page root, ulong rootId)
    {
        _transaction = transaction;
        _root = root;
        RootId = rootId;
    }

    internal Page Root => _root;

    /// <summary>The id of the bucket's root page; 0 if the bucket is inline.</summary>
    internal ulong RootId { get; }

    public bool TryGet(scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        Page leaf = LeafOf(key, out Page parent, out int child);
        return leaf.TryGetValue(key, parent.GuessIndex(key, child), out value);
    }

    public BoltCursor Cursor() => new(_transaction, _root, RootId);

    /// <summary>
    /// Estimates the bytes of the values whose keys lie from one key to below another. It reads at most
    /// <paramref name="samples"/> evenly spaced leaves, and is exact if the range has no more.
    /// </summary>
    public long EstimateSize(ReadOnlySpan<byte> from, ReadOnlySpan<byte> below, int samples) =>
        (long)EstimateSize(_root, from, below, samples, depth: 0);

    internal Page ChildOf(Page branch, int index) => _transaction.PageAt(branch.Child(index));

    /// <summary>Returns the leaf page that contains the key, if the bucket has the key.</summary>
    /// <param name="parent">The branch above the leaf; it has no elements if the leaf is the root.</param>
    /// <param name="child">The leaf's index in that branch.</param>
    internal Page LeafOf(ReadOnlySpan<byte> key, out Page parent, out int child)
    {
        (parent, child) = (default, 0);
        Page page = _root;
        for (int depth = 0; !page.IsLeaf; depth++)
        {
            if (page.Count == 0 || depth > BoltCursor.MaxDepth)
            {
                throw _transaction.Database.Damaged(page.Id, "an empty branch, or a tree that is too deep");
            }

            (parent, child) = (page, page.FindChild(key));
            page = ChildOf(parent, child);
        }

        return page;
    }

    private double EstimateSize(Page page, ReadOnlySpan<byte> from, ReadOnlySpan<byte> below, int samples, int depth)
    {
        double sum = 0;
        if (page.IsLeaf)
        {
            for (int index = page.Find(from).Index, end = page.Find(below).Index; index < end; index++)
            {
                sum += page.Value(index).Length;
            }

            return sum;
        }

        if (depth > BoltCursor.MaxDepth)
        {
            throw _transaction.Database.Damaged(page.Id, "the tree is too deep");
        }

        int first = page.FindChild(from), children = Math.Max(page.FindChild(below) - first + 1, 1);
        int visited = Math.Min(children, samples);
        for (int sample = 0; sample < visited; sample++)
        {
            Page child = ChildOf(page, first + (int)((sample + 0.5) * children / visited));
            sum += EstimateSize(child, from, below, samples / visited, depth + 1);
        }

        return sum * children / visited;
    }
}
