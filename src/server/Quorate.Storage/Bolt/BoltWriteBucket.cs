using System.Buffers.Binary;

namespace Quorate.Storage.Bolt;

/// <summary>A bucket within a write transaction.</summary>
internal sealed class BoltWriteBucket
{
    public const int MaxKeySize = 32768;

    private const double DenseFill = 0.9;

    private readonly BoltWriteTransaction _transaction;
    private BoltNode _root;
    private IEnumerable<BoltNode.Item>? _appended;

    internal BoltWriteBucket(BoltWriteTransaction transaction, BoltNode root)
    {
        _transaction = transaction;
        _root = root;
    }

    /// <summary>
    /// The fraction of each page to fill when a node is split: 0.5 for keys in random order, 0.9 for keys that only grow
    /// (spec 05 §4.8).
    /// </summary>
    public double FillPercent { get; set; } = 0.5;

    public void Put(byte[] key, byte[] value) => Put(key, value, following: 0);

    /// <summary>Sets the value of a key. The arrays are not copied, so they must not change until the transaction ends.</summary>
    /// <param name="following">The number of keys that will be put right after this one, so that room is made only once.</param>
    public void Put(byte[] key, ArraySegment<byte> value, int following) => Put(new ArraySegment<byte>(key), value, following);

    internal void Put(ArraySegment<byte> key, ArraySegment<byte> value, int following)
    {
        if (key.Count is 0 or > MaxKeySize)
        {
            throw new ArgumentException(key.Count == 0 ? "key required" : "key too large", nameof(key));
        }

        BoltNode leaf = LeafOf(key);
        (int index, bool exact) = leaf.Find(key);
        if (exact)
        {
            BoltNode.Item item = leaf.Items[index];
            item.SetValue(value);
            leaf.Items[index] = item;
        }
        else
        {
            var item = new BoltNode.Item(key);
            item.SetValue(value);
            leaf.Items.EnsureCapacity(leaf.Items.Count + 1 + following);
            leaf.Items.Insert(index, item);
        }
    }

    /// <summary>
    /// Adds pairs that are read only while the commit writes them, so that they need not fit into memory. Their keys must ascend,
    /// and be after all others. The other methods do not see them. A transaction may call this once.
    /// </summary>
    internal void AppendAtCommit(IEnumerable<(byte[] Key, ArraySegment<byte> Value)> pairs) => _appended = pairs.Select(pair =>
    {
        var item = new BoltNode.Item(pair.Key);
        item.SetValue(pair.Value);
        return item;
    });

    /// <summary>Deletes a key. Does nothing if the key does not exist.</summary>
    public void Delete(ReadOnlySpan<byte> key)
    {
        BoltNode leaf = LeafOf(key);
        (int index, bool exact) = leaf.Find(key);
        if (!exact)
        {
            return;
        }

        // Descend again to mark the nodes on the path. That costs less than allocating a list of them in the first descent, which
        // matters because a compaction deletes millions of keys.
        for (BoltNode node = _root; !node.IsLeaf; node = _transaction.ChildOf(node, node.FindChild(key)))
        {
            node.HasShrunk = true;
        }

        leaf.Items.RemoveAt(index);
        leaf.HasShrunk = true;
    }

    /// <summary>
    /// Finds the value of a key, including changes of this transaction. The value is valid until the next change.
    /// </summary>
    public bool TryGet(ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        BoltNode leaf = LeafOf(key);
        (int index, bool exact) = leaf.Find(key);
        value = exact ? leaf.Items[index].Value : default;
        return exact;
    }

    /// <summary>
    /// Moves a page towards the start of the file by loading it into the transaction, whose commit then writes it to free pages.
    /// Returns the number of pages that it occupies, overflow pages included. Returns 0 if it is skipped, because it is no longer
    /// in the tree or no free run was found before it.
    /// </summary>
    internal int Move(PageLocation place)
    {
        FillPercent = DenseFill;
        BoltNode node = _root;
        while (!node.IsLeaf && node.PageId != place.Page)
        {
            int index = node.FindChild(place.Key);
            BoltNode.Item item = node.Items[index];
            if (item.Child is null && item.ChildId == place.Page && !_transaction.CanMoveDown(place.Page))
            {
                return 0;
            }

            node = _transaction.ChildOf(node, index);
        }

        return node.PageId == place.Page ? (int)node.Pages : 0;
    }

    /// <summary>
    /// Merges the leaves below a branch into one node, which the commit splits into well-filled pages. Returns the number of
    /// leaves before the merge; 0 if no branch directly above leaves is found at that location.
    /// </summary>
    internal int JoinLeaves(PageLocation branch)
    {
        FillPercent = DenseFill;
        BoltNode node = _root;
        var path = new List<BoltNode> { node };
        while (node.PageId != branch.Page && !node.IsLeaf)
        {
            node = _transaction.ChildOf(node, node.FindChild(branch.Key));
            path.Add(node);
        }

        if (node.IsLeaf || !_transaction.ChildOf(node, 0).IsLeaf)
        {
            return 0;
        }

        int count = node.Items.Count;
        BoltNode first = _transaction.ChildOf(node, 0);
        for (int index = 1; index < count; index++)
        {
            BoltNode next = _transaction.ChildOf(node, index);
            first.Items.AddRange(next.Items);
            _transaction.Free(next);
        }

        node.Items.RemoveRange(1, count - 1);
        path.ForEach(above => above.HasShrunk = true);
        return count;
    }

    /// <summary>Deletes all keys.</summary>
    public void Clear()
    {
        FreeAll(_root);
        _root = new BoltNode(isLeaf: true, 0, 0);
    }

    /// <summary>
    /// Returns the value that represents the bucket in the root bucket. A small bucket is stored inline in that value. For any
    /// other, this writes the changed pages, and the value has the id of the root page.
    /// </summary>
    internal byte[] Write()
    {
        BoltTreeWriter writer = new(_transaction, FillPercent);
        _root = writer.Prepare(_root);
        long inlineSize = BoltBucket.HeaderSize + _root.Size - Page.HeaderSize;
        using IEnumerator<BoltNode.Item>? appended = _appended?.GetEnumerator();
        bool appends = appended?.MoveNext() == true;
        if (!appends && _root.IsLeaf && inlineSize <= _transaction.PageSize / 4)
        {
            _transaction.Free(_root);
            return BoltTreeWriter.EncodeInline(_root);
        }

        var value = new byte[BoltBucket.HeaderSize];
        BinaryPrimitives.WriteUInt64LittleEndian(value, appends ? writer.WriteRoot(_root, appended!) : writer.WriteRoot(_root));
        return value;
    }

    private BoltNode LeafOf(ReadOnlySpan<byte> key)
    {
        BoltNode node = _root;
        while (!node.IsLeaf)
        {
            node = _transaction.ChildOf(node, node.FindChild(key));
        }

        return node;
    }

    private void FreeAll(BoltNode node)
    {
        if (!node.IsLeaf)
        {
            for (int index = 0; index < node.Items.Count; index++)
            {
                FreeAll(_transaction.ChildOf(node, index));
            }
        }

        _transaction.Free(node);
    }
}
