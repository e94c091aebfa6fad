using System.Diagnostics;
namespace Quorate.Storage.Bolt;

/// <summary>
/// The write transaction. Its changes become visible and durable with <see cref="Commit"/>; disposing it without a commit
/// discards them. It keeps references to the given keys and values, so they must not change until it ends.
/// </summary>
internal sealed class BoltWriteTransaction : IDisposable
{
    private readonly BoltDatabase _database;
    private readonly BoltMeta _meta;
    private readonly List<ulong> _freed = [];
    private readonly List<(ulong Start, ulong Count)> _allocated = [];
    private readonly Dictionary<string, BoltWriteBucket> _buckets = [];
    private readonly BoltNode _root;
    private PageWriter? _pages;
    private ulong _highWater;
    private bool _hasEnded;

    internal BoltWriteTransaction(BoltDatabase database, BoltMeta meta)
    {
        _database = database;
        _meta = meta;
        _highWater = meta.HighWater;
        _root = Read(meta.Root);
    }

    /// <summary>The number of this transaction.</summary>
    public ulong TransactionId => _meta.Transaction + 1;

    /// <summary>
    /// The id of the stored index, a file that caches the key index of an earlier state, to be recorded with this commit; 0, the
    /// default, for none. The caller guarantees that the current key index can be rebuilt from that file and the new state.
    /// </summary>
    public UInt128 StoredIndexId { get; set; }

    internal int PageSize => _database.PageSize;

    /// <summary>The writer of pages, which exists only during the commit.</summary>
    internal PageWriter Pages => _pages!;

    /// <summary>Returns the bucket of a name, and creates it if it does not exist.</summary>
    public BoltWriteBucket Bucket(ReadOnlySpan<byte> name)
    {
        string key = System.Text.Encoding.Latin1.GetString(name);
        if (_buckets.TryGetValue(key, out BoltWriteBucket? bucket))
        {
            return bucket;
        }

        (BoltNode leaf, int index, bool exact) = FindInRoot(name);
        BoltNode root;
        if (!exact)
        {
            root = new BoltNode(isLeaf: true, 0, 0);
            leaf.Items.Insert(index, new BoltNode.Item(name.ToArray()) { IsBucket = true });
        }
        else
        {
            ReadOnlySpan<byte> value = leaf.Items[index].Value;
            if (!leaf.Items[index].IsBucket || value.Length < BoltBucket.HeaderSize)
            {
                throw _database.Damaged(_meta.Root, $"the value of \"{key}\" is not a bucket");
            }

            ulong rootId = System.Buffers.Binary.BinaryPrimitives.ReadUInt64LittleEndian(value);
            root = rootId != 0 ? Read(rootId) : ReadInline(value[BoltBucket.HeaderSize..]);
        }

        bucket = new BoltWriteBucket(this, root);
        _buckets[key] = bucket;
        return bucket;
    }

    /// <summary>The durations of the commit's phases; zero before the commit.</summary>
    public BoltCommitTimes Times { get; private set; }

    /// <summary>The time spent on merging small nodes so far.</summary>
    internal TimeSpan MergeTime { get; set; }

    /// <summary>Makes all changes durable, and visible to read transactions that begin afterwards.</summary>
    public void Commit()
    {
        long start = Stopwatch.GetTimestamp();
        try
        {
            using PageWriter pages = _pages = new PageWriter(_database);
            foreach ((string name, BoltWriteBucket bucket) in _buckets)
            {
                byte[] key = System.Text.Encoding.Latin1.GetBytes(name);
                (BoltNode leaf, int index, _) = FindInRoot(key);
                BoltNode.Item item = leaf.Items[index];
                item.SetValue(bucket.Write());
                leaf.Items[index] = item;
            }

            BoltTreeWriter writer = new(this, fill: 0.5);
            ulong root = writer.WriteRoot(_root);

            // The free pages at the end were not in use in the previous state either, so the file can end before them.
            _highWater = _database.FreePages.Trim(_highWater);
            var next = new BoltMeta(PageSize, root, BoltMeta.NoFreeList, _highWater, TransactionId)
            {
                IsSealed = _meta.IsSealed,
                StoredIndexId = StoredIndexId,
                FreeCount = _database.FreeCount + (ulong)(_database.Pending.Count + _freed.Count),
            };
            long filled = Stopwatch.GetTimestamp();
            pages.Flush();
            _database.Commit(next, new PageChanges(TransactionId, pages.Nodes, _freed));
            Times = new BoltCommitTimes(MergeTime, Stopwatch.GetElapsedTime(start, filled) - MergeTime,
                Stopwatch.GetElapsedTime(filled));
            _database.Free(TransactionId, _freed);
            _hasEnded = true;
            _database.EndWrite();
        }
        catch (Exception) when (!_hasEnded)
        {
            _hasEnded = true;
            _database.EndWrite(hasFailed: true);
            throw;
        }
    }

    public void Dispose()
    {
        if (!_hasEnded)
        {
            _hasEnded = true;
            foreach ((ulong start, ulong count) in _allocated)
            {
                _database.FreePages.Add(start, count);
            }

            _database.EndWrite();
        }
    }

    /// <summary>Decodes a page of the file.</summary>
    internal unsafe BoltNode Read(ulong id) => Decode(Page.At(_database, _database.Mapping, id, _meta.HighWater), id);

    internal void Free(BoltNode node)
    {
        for (ulong page = node.PageId; node.PageId != 0 && page < node.PageId + node.Pages; page++)
        {
            _freed.Add(page);
        }

        node.PageId = 0;
    }

    /// <summary>Allocates consecutive pages during the commit. Returns the id of the first one.</summary>
    internal ulong Allocate(ulong count)
    {
        ulong? free = _database.FreePages.Allocate(count);
        ulong id = free ?? _highWater;
        if (free is null)
        {
            _highWater += count;
        }
        else
        {
            _allocated.Add((id, count));
        }

        return id;
    }

    /// <summary>
    /// Whether the free run that would be allocated for the node at this page lies before the node's present place.
    /// </summary>
    internal unsafe bool CanMoveDown(ulong id) =>
        _database.FreePages.HasBelow(id, Page.At(_database, _database.Mapping, id, _meta.HighWater).Pages);

    private (BoltNode Leaf, int Index, bool Exact) FindInRoot(ReadOnlySpan<byte> name)
    {
        BoltNode node = _root;
        while (!node.IsLeaf)
        {
            node = ChildOf(node, node.FindChild(name));
        }

        (int index, bool exact) = node.Find(name);
        return (node, index, exact);
    }

    internal BoltNode ChildOf(BoltNode node, int index)
    {
        BoltNode.Item item = node.Items[index];
        if (item.Child is null)
        {
            item.Child = Read(item.ChildId);
            node.Items[index] = item;
        }

        return item.Child;
    }

    private unsafe BoltNode ReadInline(ReadOnlySpan<byte> page)
    {
        fixed (byte* start = page)
        {
            // The garbage collector cannot move the page, because it is in the memory mapping.
            return Decode(Page.Inline(_database, start, page.Length, _meta.Root), 0);
        }
    }

    private static BoltNode Decode(Page page, ulong id)
    {
        var node = new BoltNode(page.IsLeaf, id, page.Pages);
        node.Items.EnsureCapacity(page.Count + 4);
        for (int index = 0; index < page.Count; index++)
        {
            var item = new BoltNode.Item(page.Key(index));
            if (page.IsLeaf)
            {
                item.IsBucket = page.IsBucket(index);
                item.SetMappedValue(page.Value(index));
            }
            else
            {
                item.ChildId = page.Child(index);
            }

            node.Items.Add(item);
        }

        return node;
    }
}
