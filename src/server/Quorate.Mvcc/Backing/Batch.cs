using Quorate.Storage.Schema;

namespace Quorate.Mvcc.Backing;

/// <summary>
/// Changes that will be committed together. The applier adds rows while readers search them without a lock. A reader first reads
/// the number of rows and then the array. The applier stores each row before it publishes the new number, so all rows that a
/// reader can see are complete.
/// </summary>
internal sealed class Batch
{
    /// <summary>
    /// In bytes. Small rows are copied into chunks: they wait long enough to survive a garbage collection, whose time grows with
    /// the number of objects and references.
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

    /// <summary>
    /// The changes of all buckets in order. For the bucket "key" these are only deletions by compactions; its new rows are in
    /// <see cref="Rows"/>.
    /// </summary>
    public List<(byte[] Bucket, byte[] Key, byte[]? Value)> Changes { get; } = [];

    /// <summary>Whether it changes more than keys and leases: members, users, alarms or versions.</summary>
    public bool HasMetadata { get; private set; }

    public int RowCount => Volatile.Read(ref _rowCount);

    public long RowBytes { get; private set; }

    /// <summary>The approximate size in bytes.</summary>
    public long MemorySize => RowBytes + (64L * Operations);

    public int Operations => _rowCount + Changes.Count;

    /// <summary>The id of the stored index to store with the commit; 0 for none.</summary>
    public UInt128 StoredIndexId { get; set; }

    /// <summary>True once the batch is being committed. Nothing may be added to it then.</summary>
    public bool IsFrozen { get; set; }

    public ReadOnlySpan<PendingRow> Rows => _rows.AsSpan(0, _rowCount);

    /// <param name="value">Null for a deletion.</param>
    public void AddChange(byte[] bucket, byte[] key, byte[]? value)
    {
        Changes.Add((bucket, key, value));
        HasMetadata |= bucket != Buckets.Key && bucket != Buckets.Lease;
    }

    public void AddRow(long main, long sub, bool isTombstone, byte[] value)
    {
        RowBytes += value.Length;
        (int chunk, int offset) = value.Length > MaxCopied ? (Add(ref _chunks, ref _chunkCount, value), 0) : Copy(value);
        Add(ref _rows, ref _rowCount, new PendingRow(main, (int)sub, chunk, value.Length, (ushort)offset, isTombstone));
    }

    public ArraySegment<byte> ValueOf(in PendingRow row) => new(Volatile.Read(ref _chunks)[row.Chunk], row.Offset, row.Length);

    public bool TryGetRow(long main, long sub, out ArraySegment<byte> value)
    {
        int index = LowerBound(main, sub, out PendingRow[] rows, out int count);
        if (index < count && rows[index].Main == main && rows[index].Sub == sub)
        {
            value = ValueOf(rows[index]);
            return true;
        }

        value = default;
        return false;
    }

    /// <summary>Returns the rows whose revision is at or above the given one.</summary>
    public ReadOnlySpan<PendingRow> RowsFrom(long main, long sub)
    {
        int index = LowerBound(main, sub, out PendingRow[] rows, out int count);
        return rows.AsSpan(index, count - index);
    }

    private int LowerBound(long main, long sub, out PendingRow[] rows, out int count)
    {
        count = Volatile.Read(ref _rowCount);
        rows = Volatile.Read(ref _rows);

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

        return low;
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

    /// <param name="Offset">Below <see cref="ChunkSize"/>.</param>
    public readonly record struct PendingRow(long Main, int Sub, int Chunk, int Length, ushort Offset, bool IsTombstone);
}
