using Quorate.Storage.Schema;

namespace Quorate.Mvcc.Backing;

/// <summary>
/// Changes that will be committed together. The applier adds rows while readers search them without a lock. A reader first reads
/// the number of rows and then the array. The applier stores each row before it publishes the new number, so all rows that a
/// reader can see are complete.
/// </summary>
internal sealed class Batch
{
    private PendingRow[] _rows = new PendingRow[64];
    private int _rowCount;

    /// <summary>
    /// The changes of all buckets in order. For the bucket "key" these are only deletions by compactions; its new rows are in
    /// <see cref="Rows"/>.
    /// </summary>
    public List<(byte[] Bucket, byte[] Key, byte[]? Value)> Changes { get; } = [];

    public int RowCount => Volatile.Read(ref _rowCount);

    public long RowBytes { get; private set; }

    public int Operations => _rowCount + Changes.Count;

    /// <summary>The id of the checkpoint to store with the commit; 0 for none.</summary>
    public UInt128 CheckpointId { get; set; }

    /// <summary>True once the batch is being committed. Nothing may be added to it then.</summary>
    public bool IsFrozen { get; set; }

    public ReadOnlySpan<PendingRow> Rows => _rows.AsSpan(0, _rowCount);

    public void AddRow(long main, long sub, bool isTombstone, byte[] value)
    {
        RowBytes += value.Length;
        int count = _rowCount;
        if (count == _rows.Length)
        {
            var larger = new PendingRow[count * 2];
            _rows.CopyTo(larger, 0);
            Volatile.Write(ref _rows, larger);
        }

        _rows[count] = new PendingRow(main, sub, isTombstone, value);
        Volatile.Write(ref _rowCount, count + 1);
    }

    public bool TryGetRow(long main, long sub, out byte[]? value)
    {
        int index = LowerBound(main, sub, out PendingRow[] rows, out int count);
        if (index < count && rows[index].Main == main && rows[index].Sub == sub)
        {
            value = rows[index].Value;
            return true;
        }

        value = null;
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

    public readonly record struct PendingRow(long Main, long Sub, bool IsTombstone, byte[] Value)
    {
        public byte[] Key => RevisionKey.Encode(Main, Sub, IsTombstone);
    }
}
