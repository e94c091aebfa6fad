namespace Quorate.Mvcc.Indexing;

/// <summary>
/// A node of the B+tree of histories. A leaf contains histories; a branch contains its children and their lowest keys. The tree
/// is copied on write, so its nodes do not change after they were published. Only the histories still grow, by later revisions.
/// </summary>
/// <param name="epoch">
/// The epoch in which the node was created. The writer may change the node only in the same epoch, that is, before it is
/// published.
/// </param>
internal sealed class KeyHistoryTreeNode(bool isLeaf, long epoch)
{
    public const int Fanout = 32;

    public bool IsLeaf => isLeaf;

    public long Epoch => epoch;

    public int Count { get; private set; }

    /// <summary>The sum of <see cref="KeyHistory.Surplus"/> over all histories in this node and below it.</summary>
    public long Surplus { get; private set; }

    /// <summary>The number of histories in this node and below it.</summary>
    public int Size { get; private set; }

    /// <summary>The number of histories in this node and below it whose newest revision is no deletion.</summary>
    public int Live { get; private set; }

    /// <summary>None of the other histories has a revision after this one.</summary>
    public long LastDeletion { get; private set; }

    public byte[][] Keys { get; } = new byte[Fanout][];

    public object?[] Items { get; } = new object?[Fanout];

    /// <summary>Adds a history to the totals, or takes it out of them if <paramref name="sign"/> is -1.</summary>
    public void Include(KeyHistory history, int sign = 1) => Include(sign, sign * history.Surplus, history.IsLive ? sign : 0,
        history.IsLive || history.Count == 0 ? 0 : history.Newest.Main);

    /// <summary>Adds the totals of another node to these, or subtracts them if <paramref name="sign"/> is -1.</summary>
    public void Include(KeyHistoryTreeNode other, int sign = 1) =>
        Include(sign * other.Size, sign * other.Surplus, sign * other.Live, other.LastDeletion);

    /// <summary>Adds a revision that creates or deletes a key to the totals.</summary>
    public void Include(Revision change)
    {
        int live = change.IsTombstone ? -1 : 1;
        Include(size: 0, live, live, change.IsTombstone ? change.Main : 0);
    }

    /// <summary>Whether the totals of this node and all below it agree with the histories. Only the writer may ask.</summary>
    public bool HasTrueTotals()
    {
        var recounted = new KeyHistoryTreeNode(isLeaf, epoch);
        recounted.IncludeItemsOf(this);
        return (Size, Surplus, Live) == (recounted.Size, recounted.Surplus, recounted.Live)
            && LastDeletion >= recounted.LastDeletion && Items.OfType<KeyHistoryTreeNode>().All(child => child.HasTrueTotals());
    }

    public KeyHistory? Find(ReadOnlySpan<byte> key)
    {
        KeyHistoryTreeNode node = this;
        while (!node.IsLeaf)
        {
            node = (KeyHistoryTreeNode)node.Items[node.ChildOf(key)]!;
        }

        int index = node.LowerBound(key);
        return index < node.Count && node.Keys[index].AsSpan().SequenceEqual(key) ? (KeyHistory)node.Items[index]! : null;
    }

    /// <summary>
    /// Returns the histories of a range of keys in order. <paramref name="below"/> is the exclusive end; null for an open range.
    /// </summary>
    /// <inheritdoc cref="KeyIndexView.Range" path="/param"/>
    public IEnumerable<KeyHistory> Range(byte[] from, byte[]? below, long deletedBy = -1)
    {
        var path = new Stack<(KeyHistoryTreeNode Node, int Index)>();
        KeyHistoryTreeNode node = this;
        while (!node.IsLeaf)
        {
            int index = node.ChildOf(from);
            path.Push((node, index));
            node = (KeyHistoryTreeNode)node.Items[index]!;
        }

        int place = node.LowerBound(from);
        while (true)
        {
            int end = below is null || node.Count == 0 || node.Keys[node.Count - 1].AsSpan().SequenceCompareTo(below) < 0
                ? node.Count
                : node.LowerBound(below);
            node.LoadIntoCache(place, end);
            for (; place < end; place++)
            {
                yield return (KeyHistory)node.Items[place]!;
            }

            if (end < node.Count || NextLeaf(path, deletedBy) is not { } next)
            {
                yield break;
            }

            (node, place) = (next, 0);
        }
    }

    /// <summary>
    /// Returns the sum of <c>KeyHistory.Surplus</c> over all keys before the given one. Adding the live keys of the packed runs
    /// to it gives the number of live keys. The nodes' sums do not include later changes, so <paramref name="at"/> must be a
    /// revision at which this tree was the published one.
    /// </summary>
    public long SurplusBelow(ReadOnlySpan<byte> key, long at)
    {
        long surplus = 0;
        KeyHistoryTreeNode node = this;
        while (!node.IsLeaf)
        {
            int child = node.ChildOf(key);
            for (int index = 0; index < child; index++)
            {
                surplus += ((KeyHistoryTreeNode)node.Items[index]!).Surplus;
            }

            node = (KeyHistoryTreeNode)node.Items[child]!;
        }

        int end = node.LowerBound(key);
        for (int index = 0; index < end; index++)
        {
            var history = (KeyHistory)node.Items[index]!;
            surplus += (history.TryGet(at, out _) ? 1 : 0) - (history.IsCountedInRun ? 1 : 0);
        }

        return surplus;
    }

    /// <summary>Returns the number of histories before a key.</summary>
    public long SizeBelow(ReadOnlySpan<byte> key)
    {
        if (IsLeaf)
        {
            return LowerBound(key);
        }

        int child = ChildOf(key);
        long size = ((KeyHistoryTreeNode)Items[child]!).SizeBelow(key);
        for (int index = 0; index < child; index++)
        {
            size += ((KeyHistoryTreeNode)Items[index]!).Size;
        }

        return size;
    }

    public int ChildOf(ReadOnlySpan<byte> key)
    {
        int index = LowerBound(key);
        return index < Count && Keys[index].AsSpan().SequenceEqual(key) ? index : Math.Max(index - 1, 0);
    }

    public int LowerBound(ReadOnlySpan<byte> key)
    {
        int low = 0, high = Count;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            if (Keys[middle].AsSpan().SequenceCompareTo(key) < 0)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }

    public void Insert(int index, byte[] key, object item)
    {
        Array.Copy(Keys, index, Keys, index + 1, Count - index);
        Array.Copy(Items, index, Items, index + 1, Count - index);
        Keys[index] = key;
        Items[index] = item;
        Count++;
    }

    public void RemoveAt(int index)
    {
        Array.Copy(Keys, index + 1, Keys, index, Count - index - 1);
        Array.Copy(Items, index + 1, Items, index, Count - index - 1);
        Count--;
        Keys[Count] = null!;
        Items[Count] = null;
    }

    /// <summary>
    /// Splits a full child in half. If it is the last child, it keeps seven eighths of its items instead, because new keys are
    /// often added only at the end, and an even split would then leave every node half empty.
    /// </summary>
    public void Split(int index, long at)
    {
        var left = (KeyHistoryTreeNode)Items[index]!;
        bool isLast = index == Count - 1;
        int keep = isLast ? Fanout * 7 / 8 : Fanout / 2;
        var right = new KeyHistoryTreeNode(left.IsLeaf, at);
        right.MoveFrom(left, keep);
        Insert(index + 1, right.Keys[0], right);
    }

    /// <summary>Merges a child with the next one if together they fill at most half a node.</summary>
    /// <param name="own">Returns the node itself or a copy, which the writer may change.</param>
    public void JoinSmall(int index, Func<KeyHistoryTreeNode, KeyHistoryTreeNode> own)
    {
        if (index < 0 || index + 1 >= Count)
        {
            return;
        }

        KeyHistoryTreeNode left = (KeyHistoryTreeNode)Items[index]!, right = (KeyHistoryTreeNode)Items[index + 1]!;
        if (left.Count + right.Count <= Fanout / 2)
        {
            Items[index] = left = own(left);
            Array.Copy(right.Keys, 0, left.Keys, left.Count, right.Count);
            Array.Copy(right.Items, 0, left.Items, left.Count, right.Count);
            left.Count += right.Count;
            left.Include(right);
            RemoveAt(index + 1);
        }
    }

    public KeyHistoryTreeNode Copy(long at)
    {
        var copy = new KeyHistoryTreeNode(isLeaf, at) { Count = Count };
        copy.Include(this);
        Array.Copy(Keys, copy.Keys, Count);
        Array.Copy(Items, copy.Items, Count);
        return copy;
    }

    /// <summary>Moves a path to the next leaf, past all nodes whose keys were all deleted by a revision.</summary>
    private static KeyHistoryTreeNode? NextLeaf(Stack<(KeyHistoryTreeNode Node, int Index)> path, long deletedBy)
    {
        while (path.TryPop(out (KeyHistoryTreeNode Node, int Index) step))
        {
            if (++step.Index == step.Node.Count)
            {
                continue;
            }

            path.Push(step);
            var child = (KeyHistoryTreeNode)step.Node.Items[step.Index]!;
            if (child.Live == 0 && child.LastDeletion <= deletedBy)
            {
                continue;
            }

            if (child.IsLeaf)
            {
                return child;
            }

            path.Push((child, -1));
        }

        return null;
    }

    private void Include(int size, long surplus, int live, long deletion) =>
        (Size, Surplus, Live, LastDeletion) = (Size + size, Surplus + surplus, Live + live, Math.Max(LastDeletion, deletion));

    private void IncludeItemsOf(KeyHistoryTreeNode node)
    {
        foreach (object? item in node.Items.AsSpan(0, node.Count))
        {
            if (item is KeyHistory history)
            {
                Include(history);
            }
            else
            {
                Include((KeyHistoryTreeNode)item!);
            }
        }
    }

    /// <summary>
    /// Touches some histories to load them into the processor's cache. In such a tight loop, the cache misses overlap.
    /// <c>KeyHistory.Count</c> is a volatile read, so the compiler cannot remove it.
    /// </summary>
    private void LoadIntoCache(int from, int end)
    {
        foreach (object? item in Items.AsSpan(from, Math.Max(0, end - from)))
        {
            _ = ((KeyHistory)item!).Count;
        }
    }

    private void MoveFrom(KeyHistoryTreeNode left, int keep)
    {
        Count = left.Count - keep;
        Array.Copy(left.Keys, keep, Keys, 0, Count);
        Array.Copy(left.Items, keep, Items, 0, Count);
        Array.Clear(left.Keys, keep, Count);
        Array.Clear(left.Items, keep, Count);
        left.Count = keep;
        IncludeItemsOf(this);
        left.Include(this, sign: -1);
    }
}
