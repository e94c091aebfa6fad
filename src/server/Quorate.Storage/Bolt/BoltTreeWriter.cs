using System.Buffers.Binary;
using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Quorate.Storage.Bolt;

/// <summary>
/// Encodes the changed nodes of a tree as pages, from the leaves up. It merges nodes that are too small with a neighbour, and
/// splits nodes that are too large (spec 05 §4.8). Unchanged nodes keep their pages.
/// </summary>
internal sealed class BoltTreeWriter(BoltWriteTransaction transaction, double fill)
{
    private const int MinItems = 2;
    private const int MaxItems = 0xFFFE;
    private const int HeldPages = 8;

    /// <summary>The most bytes of a leaf with several items. An <see cref="IncrementalCopy"/> holds a leaf in memory.</summary>
    private const int MaxSharedLeaf = 1 << 20;

    /// <summary>Merges the nodes that have become too small. Returns the root of the result.</summary>
    public BoltNode Prepare(BoltNode root)
    {
        if (root.HasShrunk)
        {
            long start = Stopwatch.GetTimestamp();
            MergeChildren(root);
            transaction.MergeTime += Stopwatch.GetElapsedTime(start);
            while (!root.IsLeaf && root.Items.Count <= 1)
            {
                if (root.Items.Count == 0)
                {
                    transaction.Free(root);
                    return new BoltNode(isLeaf: true, 0, 0);
                }

                BoltNode only = transaction.ChildOf(root, 0);
                transaction.Free(root);
                root = only;
            }
        }

        return root;
    }

    /// <summary>Writes the tree. Returns the id of its root page.</summary>
    public ulong WriteRoot(BoltNode root)
    {
        root = Prepare(root);
        List<(byte[] Key, ulong Id)> pages = WriteNode(root);
        while (pages.Count > 1)
        {
            var above = new BoltNode(isLeaf: false, 0, 0);
            foreach ((byte[] key, ulong id) in pages)
            {
                above.Items.Add(new BoltNode.Item(key) { ChildId = id });
            }

            pages = WriteNode(above);
        }

        return pages[0].Id;
    }

    /// <summary>
    /// Writes a tree that <c>Prepare</c> has returned, followed by any number of further items. Only a few pages of those items
    /// are in memory at a time for each level of the tree. Returns the id of the root page.
    /// </summary>
    /// <param name="appended">
    /// The further items, in ascending order of their keys. The enumerator must already be positioned at the first one.
    /// </param>
    public ulong WriteRoot(BoltNode root, IEnumerator<BoltNode.Item> appended)
    {
        IEnumerator<BoltNode.Item> pages = WriteLastNode(root, appended);
        while (true)
        {
            var above = new BoltNode(isLeaf: false, 0, 0);
            while (above.Items.Count < MinItems && pages.MoveNext())
            {
                above.Items.Add(pages.Current);
            }

            if (above.Items is [var only])
            {
                return only.ChildId;
            }

            pages = WritePages(above, pages);
        }
    }

    /// <summary>Returns the value of a bucket whose only leaf is stored inline.</summary>
    public static byte[] EncodeInline(BoltNode leaf)
    {
        var value = new byte[BoltBucket.HeaderSize + leaf.Size];
        WriteElements(value.AsSpan(BoltBucket.HeaderSize), id: 0, pages: 1, isLeaf: true, CollectionsMarshal.AsSpan(leaf.Items));
        int data = BoltBucket.HeaderSize + Page.HeaderSize + (leaf.Items.Count * Page.ElementSize);
        foreach (BoltNode.Item item in leaf.Items)
        {
            item.Key.CopyTo(value.AsSpan(data));
            item.Value.CopyTo(value.AsSpan(data + item.Key.Length));
            data += item.Size - Page.ElementSize;
        }

        return value;
    }

    /// <summary>Encodes the header of a page and an element for each item. Their keys and values must follow in order.</summary>
    private static void WriteElements(Span<byte> page, ulong id, ulong pages, bool isLeaf, ReadOnlySpan<BoltNode.Item> items)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(page, id);
        BinaryPrimitives.WriteUInt16LittleEndian(page[8..], (ushort)(isLeaf ? PageKind.Leaf : PageKind.Branch));
        BinaryPrimitives.WriteUInt16LittleEndian(page[10..], (ushort)items.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(page[12..], (uint)(pages - 1));
        int element = Page.HeaderSize;
        int data = Page.HeaderSize + (items.Length * Page.ElementSize);
        foreach (ref readonly BoltNode.Item item in items)
        {
            Span<byte> target = page[element..];
            uint position = (uint)(data - element);
            if (isLeaf)
            {
                BinaryPrimitives.WriteUInt32LittleEndian(target, item.IsBucket ? 1u : 0u);
                BinaryPrimitives.WriteUInt32LittleEndian(target[4..], position);
                BinaryPrimitives.WriteUInt32LittleEndian(target[8..], (uint)item.Key.Length);
                BinaryPrimitives.WriteUInt32LittleEndian(target[12..], (uint)item.Value.Length);
            }
            else
            {
                BinaryPrimitives.WriteUInt32LittleEndian(target, position);
                BinaryPrimitives.WriteUInt32LittleEndian(target[4..], (uint)item.Key.Length);
                BinaryPrimitives.WriteUInt64LittleEndian(target[8..], item.ChildId);
            }

            data += item.Size - Page.ElementSize;
            element += Page.ElementSize;
        }
    }

    private List<(byte[] Key, ulong Id)> WriteNode(BoltNode node)
    {
        if (!node.IsLeaf)
        {
            WriteChildren(node);
        }

        transaction.Free(node);
        var pages = new List<(byte[], ulong)>();
        int start = 0;
        do
        {
            pages.Add(WritePage(node, ref start));
        }
        while (start < node.Items.Count);
        return pages;
    }

    /// <summary>
    /// Writes the rightmost node of a level of the tree, with the appended items added at the right edge below it. The result
    /// yields the parent's item for each page, and the pages are written only as it is enumerated.
    /// </summary>
    private IEnumerator<BoltNode.Item> WriteLastNode(BoltNode node, IEnumerator<BoltNode.Item> appended)
    {
        if (node.IsLeaf)
        {
            node.Items.Add(node.Find(appended.Current.Key).Index == node.Items.Count ? appended.Current
                : throw new InvalidOperationException("an appended key is not after all others"));
        }
        else
        {
            appended = WriteLastNode(transaction.ChildOf(node, node.Items.Count - 1), appended);
            node.Items.RemoveAt(node.Items.Count - 1);
            WriteChildren(node);
        }

        transaction.Free(node);
        return WritePages(node, appended);
    }

    /// <summary>Writes the items of a node and further ones. Yields the parent's item for each page.</summary>
    private IEnumerator<BoltNode.Item> WritePages(BoltNode node, IEnumerator<BoltNode.Item> further)
    {
        for (bool hasMore = true; hasMore;)
        {
            long size = node.Size;
            while ((size < HeldPages * transaction.PageSize || node.Items.Count < 2 * MinItems) && (hasMore = further.MoveNext()))
            {
                node.Items.Add(further.Current);
                size += further.Current.Size;
            }

            // While more items follow, write only about half of those in hand. The rest waits for the next ones, so that no page
            // is closed half empty merely because the buffer has run out.
            int start = 0;
            while (start < (hasMore ? node.Items.Count / 2 : node.Items.Count))
            {
                (byte[] key, ulong id) = WritePage(node, ref start);
                yield return new BoltNode.Item(key) { ChildId = id };
            }

            node.Items.RemoveRange(0, start);
        }
    }

    /// <summary>
    /// Writes the page that begins with the item at <paramref name="start"/>, and advances that index to the first item of the
    /// next page. Returns the first key and the id of the written page.
    /// </summary>
    private (byte[] Key, ulong Id) WritePage(BoltNode node, ref int start)
    {
        int end = SplitPoint(node, start, out long size);
        ulong count = (ulong)PagesFor(size);
        ulong id = transaction.Allocate(count);
        PageWriter pages = transaction.Pages;
        ReadOnlySpan<BoltNode.Item> items = CollectionsMarshal.AsSpan(node.Items)[start..end];
        WriteElements(pages.BeginNode(id, count, items.Length), id, count, node.IsLeaf, items);
        foreach (ref readonly BoltNode.Item item in items)
        {
            pages.Write(item.Key);
            pages.Write(item.Value);
        }

        pages.EndNode();
        byte[] key = start < node.Items.Count ? node.Items[start].Key.ToArray() : [];
        start = end;
        return (key, id);
    }

    private void WriteChildren(BoltNode node)
    {
        List<BoltNode.Item>? items = null;
        for (int index = 0; index < node.Items.Count; index++)
        {
            BoltNode.Item item = node.Items[index];
            if (item.Child is null)
            {
                items?.Add(item);
                continue;
            }

            List<(byte[] Key, ulong Id)> pages = WriteNode(item.Child);
            if (pages.Count == 1 && items is null)
            {
                node.Items[index] = new BoltNode.Item(pages[0].Key) { ChildId = pages[0].Id };
                continue;
            }

            items ??= [.. node.Items.Take(index)];
            foreach ((byte[] key, ulong id) in pages)
            {
                items.Add(new BoltNode.Item(key) { ChildId = id });
            }
        }

        if (items is not null)
        {
            node.Items.Clear();
            node.Items.AddRange(items);
        }
    }

    /// <summary>
    /// Returns the exclusive end index of the page that begins with the item at <paramref name="start"/>. If the remaining items
    /// fit into one page, it takes all of them. If not, it stops at the fill limit, with at least two items on each side. As an
    /// exception, a large value gets a leaf of its own if that wastes no page: the leaf then fits into smaller gaps, and the
    /// value is not copied when its neighbour is deleted.
    /// </summary>
    private int SplitPoint(BoltNode node, int start, out long size)
    {
        ReadOnlySpan<BoltNode.Item> items = CollectionsMarshal.AsSpan(node.Items);
        if (node.IsLeaf && items[start..] is [{ Size: var first }, { Size: var second }, ..]
            && PagesFor(Page.HeaderSize + first) + PagesFor(Page.HeaderSize + second)
                <= PagesFor((long)Page.HeaderSize + first + second))
        {
            size = Page.HeaderSize + first;
            return start + 1;
        }

        long pageSize = transaction.PageSize - PageChecksums.Size;
        long full = (long)(pageSize * fill);
        size = Page.HeaderSize;
        int limit = -1;
        long limitSize = 0;
        for (int index = start; index < items.Length; index++)
        {
            size += items[index].Size;
            if (limit < 0 && size > full && index - start >= MinItems)
            {
                limit = index;
                limitSize = size - items[index].Size;
            }

            if (limit >= 0 && (size > pageSize || index - start >= MaxItems))
            {
                if (items.Length - limit >= MinItems)
                {
                    size = limitSize;
                    return limit;
                }

                // Only one item would be left for the next page, so it stays in this one.
                limit = -1;
            }

            if (size > MaxSharedLeaf && index > start && node.IsLeaf)
            {
                size -= items[index].Size;
                return index;
            }
        }

        return items.Length;
    }

    private long PagesFor(long size) => (size + PageChecksums.Size + transaction.PageSize - 1) / transaction.PageSize;

    /// <summary>Merges children that have lost items and become too small, from the leaves up.</summary>
    private void MergeChildren(BoltNode node)
    {
        if (node.IsLeaf)
        {
            return;
        }

        for (int index = 0; index < node.Items.Count; index++)
        {
            if (node.Items[index].Child is { HasShrunk: true } child)
            {
                MergeChildren(child);
            }
        }

        for (int index = 0; index < node.Items.Count;)
        {
            if (node.Items[index].Child is not { HasShrunk: true } child || !IsTooSmall(child))
            {
                index++;
                continue;
            }

            if (child.Items.Count == 0)
            {
                transaction.Free(child);
                node.Items.RemoveAt(index);
                node.HasShrunk = true;
                continue;
            }

            if (node.Items.Count == 1)
            {
                break;
            }

            int left = index == 0 ? 0 : index - 1;
            BoltNode target = transaction.ChildOf(node, left), source = transaction.ChildOf(node, left + 1);
            target.Items.AddRange(source.Items);
            target.HasShrunk = true;
            transaction.Free(source);
            node.Items.RemoveAt(left + 1);
            node.HasShrunk = true;

            // The merged node may contain a small child that had no neighbour before.
            MergeChildren(target);
            index = left;
        }
    }

    private bool IsTooSmall(BoltNode node) =>
        node.Items.Count < (node.IsLeaf ? 1 : 2) || node.Size <= transaction.PageSize / 4;
}
