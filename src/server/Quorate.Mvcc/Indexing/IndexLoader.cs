using System.Runtime.InteropServices;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// Builds the key index from the whole history, or from a stored index and the rows after it. It sorts as many rows as fit into
/// <see cref="MaxBytes"/>, and merges them into the keys so far. It packs all that can be packed, so the result is no larger than
/// the index of the member that wrote the rows.
/// </summary>
/// <param name="stored">An index from an earlier start. All added rows must be newer than its revision.</param>
internal sealed class IndexLoader(StoredIndexReader? stored = null) : IDisposable
{
    private const int MaxReusedRevisions = 4096;

    private ISortedKeyReader _earlier = (ISortedKeyReader?)stored ?? new MergedKeyReader([], []);
    private RowsByKeySorter _rows = new();

    /// <summary>
    /// The revision of the last compaction, finished or not; -1 if there is none. Revisions that it has made obsolete are left
    /// out of the index, even if their rows are still in the database.
    /// </summary>
    public long Compacted { get; init; } = -1;

    /// <summary>
    /// The memory limit in bytes for rows that wait to be sorted. When they reach it, they are merged into the keys loaded so
    /// far, which frees that memory.
    /// </summary>
    public long MaxBytes { get; init; } = long.MaxValue;

    public int RunLength { get; init; } = PackedRunBuilder.MaxKeys;

    /// <summary>
    /// Receives keys with their lease, or with 0 if they have none. If it is called several times for a key, the last call
    /// counts. A key for which it is never called has no lease.
    /// </summary>
    public Action<ReadOnlySpan<byte>, long>? SetLease { get; init; }

    /// <summary>
    /// An estimate of the bytes of the index so far. It assumes that the rows which are not merged yet will take a quarter more
    /// in the index than they do now.
    /// </summary>
    public long Size => ((_earlier as MergedKeyReader)?.Bytes ?? 0) + (_rows.Size / 4 * 5);

    /// <summary>Adds a row. Rows must be added in the order of their revisions.</summary>
    public void Add(ReadOnlySpan<byte> key, Revision revision, long created, long version, long lease = 0)
    {
        if (_rows.Size >= MaxBytes)
        {
            _earlier = Merge();
            _rows.Dispose();
            _rows = new RowsByKeySorter();
        }

        _rows.Add(key, revision, created, version, lease);
    }

    public KeyIndex Build() => Merge().ToIndex();

    public void Dispose() => _rows.Dispose();

    private MergedKeyReader Merge()
    {
        _rows.Sort();
        var packed = new PackedRunBuilder(RunLength);
        Queue<KeyHistory> histories = [];
        List<Revision> revisions = [];
        for (bool hasEarlier = _earlier.MoveNext(), hasRow = _rows.MoveNext(); hasEarlier || hasRow;)
        {
            int order = hasEarlier && hasRow ? _earlier.Key.SequenceCompareTo(_rows.Key) : hasRow.CompareTo(hasEarlier);

            // The memory has room for only one copy of a long history, so do not keep that of an earlier key.
            revisions = revisions.Capacity > MaxReusedRevisions ? [] : revisions;
            revisions.Clear();
            if (order == 0)
            {
                _earlier.Read(revisions);
            }

            ISortedKeyReader newest = order < 0 ? _earlier : _rows;
            (long created, long version, long? lease) = newest.Read(revisions);
            ReadOnlySpan<Revision> kept = Revision.KeptOf(CollectionsMarshal.AsSpan(revisions), Compacted);
            if (PackedRunBuilder.CanPack(kept, version))
            {
                packed.Add(newest.Key, kept, created, version);
            }
            else
            {
                histories.Enqueue(KeyHistory.Of(newest.Key.ToArray(), kept, created, version));
            }

            if (lease is { } id && (id != 0 || order == 0))
            {
                SetLease?.Invoke(newest.Key, id);
            }

            hasEarlier = order <= 0 ? _earlier.MoveNext() : hasEarlier;
            hasRow = order >= 0 ? _rows.MoveNext() : hasRow;
        }

        return new MergedKeyReader(new(packed.Build()), histories);
    }
}
