using Quorate.Mvcc.Indexing;
using Quorate.Storage.Bolt;
using Quorate.Storage.Schema;

namespace Quorate.Mvcc.Backing;

/// <summary>
/// Changes that will be committed together. The applier adds rows while readers search them without a lock. A reader first reads
/// the number of rows and then the array. The applier stores each row before it publishes the new number, so all rows that a
/// reader can see are complete.
/// </summary>
internal sealed class Batch
{
    /// <summary>The approximate maximum number of rows or leases on one page of the database.</summary>
    public const int ItemsPerPage = 100;

    /// <summary>
    /// The memory overhead in bytes of one change in the batch. A commit needs about as much again for each item of a page that
    /// it decodes.
    /// </summary>
    private const int ItemSize = 64;

    /// <summary>
    /// The maximum size of a chunk in bytes. Small rows are copied into shared chunks, because they stay in the batch long enough
    /// to survive a garbage collection, and the time of a collection grows with the number of live objects.
    /// </summary>
    private const int ChunkSize = 64 * 1024;

    /// <summary>The size in bytes of the largest row that is copied into a chunk.</summary>
    private const int MaxCopied = ChunkSize / 16;

    private byte[][] _chunks = new byte[8][];
    private int _chunkCount;
    private int _openChunk;
    private int _openUsed;
    private int _openSize;
    private PendingRow[] _rows = new PendingRow[64];
    private int _rowCount;
    private TombstoneList[] _deletions = new TombstoneList[1];
    private int _deletionCount;
    private int _views;
    private RetainedBatchCounter? _retained;

    /// <summary>
    /// The changes of all buckets in order. For the bucket "key" these are only the deletions of obsolete rows, and not its new
    /// rows. A null value stands for a deletion.
    /// </summary>
    public List<(byte[] Bucket, byte[] Key, byte[]? Value)> Changes { get; } = [];

    /// <summary>
    /// Whether the batch changes a bucket other than those of keys and leases, for example members, users, alarms, or the
    /// progress of a compaction.
    /// </summary>
    public bool HasMetadata { get; private set; }

    /// <summary>The bytes of the key index that the batch's <see cref="TombstoneList"/> objects keep in memory.</summary>
    public long DeletedKeyBytes { get; private set; }

    public long RowBytes { get; private set; }

    /// <summary>The sum of <see cref="RowBytes"/> over all earlier batches of the backend.</summary>
    public long EarlierRowBytes { get; init; }

    /// <summary>
    /// The approximate memory use in bytes, including the parts of the key index that large deletions keep alive.
    /// </summary>
    public long MemorySize { get; private set; }

    /// <summary>
    /// An estimate of the memory in bytes that the batch needs during its commit, without the parts of the key index that it
    /// keeps alive.
    /// </summary>
    public long CommitSize { get; private set; }

    public int Operations { get; private set; }

    /// <summary>The id of the stored index to store with the commit; 0 for none.</summary>
    public UInt128 StoredIndexId { get; set; }

    /// <summary>True once <c>Backend.Freeze</c> has closed the batch for its commit. Nothing may be added to it then.</summary>
    public bool IsFrozen { get; set; }

    /// <summary>Adds a put or a deletion of a key in a bucket, and updates the estimates of the batch's memory.</summary>
    /// <param name="value">Null for a deletion.</param>
    public void AddChange(byte[] bucket, byte[] key, byte[]? value)
    {
        if (bucket != Buckets.Key && (Changes is not [.., var last] || key.CommonPrefixLength(last.Key) < key.Length - 1))
        {
            // This is the first change, or its key differs from the previous one before the last byte. It is then probably on
            // another page, so the commit will have to decode one more page. Add that page to the estimate of the commit's
            // memory.
            NoteDecoded(ItemsPerPage);
        }

        Changes.Add((bucket, key, value));
        HasMetadata |= bucket != Buckets.Key && bucket != Buckets.Lease;
        Count(key.Length + (value?.Length ?? 0));
    }

    /// <summary>
    /// Adds unchanged items to the estimate <c>CommitSize</c>. The commit has to decode them into memory too, because they share
    /// pages with changed ones.
    /// </summary>
    public void NoteDecoded(long items) => CommitSize += items * ItemSize;

    public void AddRow(long main, long sub, bool isTombstone, byte[] value)
    {
        RowBytes += value.Length;
        (int chunk, int offset) = value.Length > MaxCopied ? (Add(ref _chunks, ref _chunkCount, value), 0) : Copy(value);
        Add(ref _rows, ref _rowCount, new PendingRow(main, (int)sub, chunk, value.Length, (ushort)offset, isTombstone));
        Count(value.Length);
    }

    /// <summary>Adds a tombstone row for each key of a list. No key may be added to the list afterwards.</summary>
    public void AddRows(TombstoneList keys, int firstSub)
    {
        int list = Add(ref _deletions, ref _deletionCount, keys);
        Add(ref _rows, ref _rowCount, new PendingRow(keys.Revision, firstSub + keys.Count - 1, ~list, keys.Count, 0, true));
        RowBytes += keys.KeyBytes;
        MemorySize += keys.KeptBytes;
        DeletedKeyBytes += keys.KeptBytes;
        Operations += keys.Count;
    }

    public void AddView() => Interlocked.Increment(ref _views);

    public void RemoveView()
    {
        if (Interlocked.Decrement(ref _views) == 0)
        {
            _retained?.Remove(this);
        }
    }

    /// <summary>
    /// Counts the committed batch as retained until its last view is released. The backend's own view must still have it.
    /// </summary>
    public void Retire(RetainedBatchCounter retained)
    {
        retained.Add(this);
        _retained = retained;
    }

    public bool TryGetRow(long main, long sub, out ArraySegment<byte> value)
    {
        ReadOnlySpan<PendingRow> rows = RowsFrom(main, sub);
        bool exists = !rows.IsEmpty && rows[0].Main == main && rows[0].FirstSub <= sub;
        value = exists ? ValueOf(rows[0], sub) : default;
        return exists;
    }

    /// <summary>
    /// Passes the rows at or after a revision to <paramref name="visit"/>, in order. Stops and returns false as soon as that
    /// function returns false.
    /// </summary>
    public bool Visit(long main, long firstSub, RowVisitor visit)
    {
        foreach (PendingRow row in RowsFrom(main, firstSub))
        {
            for (long sub = Math.Max(row.FirstSub, row.Main == main ? firstSub : 0); sub <= row.Sub; sub++)
            {
                if (!visit(row.Main, sub, row.IsTombstone, ValueOf(row, sub)))
                {
                    return false;
                }
            }
        }

        return true;
    }

    public void WriteTo(BoltWriteTransaction transaction)
    {
        BoltWriteBucket rows = transaction.Bucket(Buckets.Key);

        // New revisions always go to the end of the bucket, so its pages can be filled almost completely.
        rows.FillPercent = 0.9;
        if (_deletionCount > 0)
        {
            rows.AppendAtCommit(UncompactedRows());
        }
        else
        {
            PutRows(rows);
        }

        foreach ((byte[] bucket, byte[] key, byte[]? value) in Changes)
        {
            BoltWriteBucket target = bucket == Buckets.Key ? rows : transaction.Bucket(bucket);
            if (value is null)
            {
                target.Delete(key);
            }
            else
            {
                target.Put(key, value);
            }
        }
    }

    private void PutRows(BoltWriteBucket bucket)
    {
        int left = _rowCount;
        byte[] keys = new byte[left * (long)RevisionKey.TombstoneLength];
        foreach (PendingRow row in _rows.AsSpan(0, _rowCount))
        {
            int offset = --left * RevisionKey.TombstoneLength;
            int length = RevisionKey.Write(keys.AsSpan(offset), row.Main, row.Sub, row.IsTombstone);
            bucket.Put(new ArraySegment<byte>(keys, offset, length), ValueOf(row, row.Sub), left);
        }
    }

    /// <summary>Returns the rows, except those that a compaction removes in this same batch.</summary>
    private IEnumerable<(byte[] Key, ArraySegment<byte> Value)> UncompactedRows()
    {
        var removed = Changes.Where(each => each.Bucket == Buckets.Key).Select(each => each.Key).ToHashSet(ByteOrder.Instance);
        foreach (PendingRow row in _rows.Take(_rowCount))
        {
            for (int sub = row.FirstSub; sub <= row.Sub; sub++)
            {
                byte[] key = RevisionKey.Encode(row.Main, sub, row.IsTombstone);
                if (!removed.Contains(key))
                {
                    yield return (key, ValueOf(row, sub));
                }
            }
        }
    }

    private void Count(int bytes)
    {
        Operations++;
        MemorySize += bytes + ItemSize;
        CommitSize += bytes + (2 * ItemSize);
    }

    private ArraySegment<byte> ValueOf(in PendingRow row, long sub) => row.Chunk >= 0
        ? new ArraySegment<byte>(Volatile.Read(ref _chunks)[row.Chunk], row.Offset, row.Length)
        : RowCodec.EncodeTombstone(Volatile.Read(ref _deletions)[~row.Chunk][(int)sub - row.FirstSub]);

    /// <summary>Returns the rows whose revision is at or above the given one.</summary>
    private ReadOnlySpan<PendingRow> RowsFrom(long main, long sub)
    {
        int count = Volatile.Read(ref _rowCount);
        PendingRow[] rows = Volatile.Read(ref _rows);

        // Most reads ask for rows that are older than the batch, so check that first.
        int low = 0, high = count > 0 && main < rows[0].Main ? 0 : count;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            ref PendingRow row = ref rows[middle];
            if (row.Main < main || (row.Main == main && row.Sub < sub))
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return rows.AsSpan(low, count - low);
    }

    /// <summary>Stores an item and then publishes the new count. Returns the item's index.</summary>
    private static int Add<T>(ref T[] items, ref int count, T item)
    {
        if (count == items.Length)
        {
            var larger = new T[count * 2];
            items.CopyTo(larger, 0);
            Volatile.Write(ref items, larger);
        }

        items[count] = item;
        Volatile.Write(ref count, count + 1);
        return count - 1;
    }

    private (int Chunk, int Offset) Copy(byte[] value)
    {
        if (value.Length >= _openSize - _openUsed)
        {
            (_openUsed, _openSize) = (0, Math.Clamp(4 * _openSize, MaxCopied, ChunkSize));
            _openChunk = Add(ref _chunks, ref _chunkCount, GC.AllocateUninitializedArray<byte>(_openSize));
        }

        value.CopyTo(_chunks[_openChunk].AsSpan(_openUsed));
        _openUsed += value.Length;
        return (_openChunk, _openUsed - value.Length);
    }

    /// <summary>A row, or the rows of a <see cref="TombstoneList"/>.</summary>
    /// <param name="Sub">The sub-revision. For a list, it is the sub-revision of the last row.</param>
    /// <param name="Chunk">
    /// The index of the chunk that has the row's bytes. For a list, it is the bitwise complement of the list's index in
    /// <see cref="_deletions"/>.
    /// </param>
    /// <param name="Length">In bytes; for a list, the number of its rows.</param>
    /// <param name="Offset">The position of the row in its chunk, which is below <see cref="ChunkSize"/>.</param>
    private readonly record struct PendingRow(long Main, int Sub, int Chunk, int Length, ushort Offset, bool IsTombstone)
    {
        public int FirstSub => Chunk >= 0 ? Sub : Sub - Length + 1;
    }
}
