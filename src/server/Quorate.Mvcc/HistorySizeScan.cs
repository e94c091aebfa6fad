using Quorate.Diagnostics.SpaceUse;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc;

/// <summary>
/// Adds up the sizes of all revisions of some key ranges that the last compaction keeps, up to the revision at which the scan was
/// created. It reads only the rows of those ranges, and holds no read transaction between its steps. One thread at a time may
/// use it.
/// </summary>
/// <remarks>After a later compaction or a received snapshot, the sum may lack rows that these have removed.</remarks>
internal sealed class HistorySizeScan
{
    public const int ItemsPerStep = 128;

    private readonly Keyspace _keyspace;
    private readonly StoreState _state;
    private readonly IEnumerator<FoundKey> _keys;
    private FoundKey? _key;
    private SpaceTotals _keySize;
    private Revision? _live;
    private Revision? _keptByCompaction;
    private int _keyLength;
    private (long Sum, long Largest) _freed;
    private int _next;

    public HistorySizeScan(Keyspace keyspace, params IReadOnlyList<KeyRange> ranges)
    {
        IndexAndRowsView reading = keyspace.BeginRead();
        reading.Rows.Release();
        _keyspace = keyspace;
        _state = reading.State;
        _keys = ranges.SelectMany(range => _state.Index.Walk(range.Start, range.Below)).GetEnumerator();
        Revision = reading.Revision;
        Compacted = reading.Compacted;
    }

    /// <summary>The last revision that is counted.</summary>
    public long Revision { get; }

    /// <summary>The revision of the last compaction when the scan was created; -1 if there was none.</summary>
    public long Compacted { get; }

    /// <summary>
    /// If set, it receives the total size of each key that has a counted revision, for the report of which keys fill the
    /// database.
    /// </summary>
    public SpaceTally? Tally { get; init; }

    /// <summary>A cache of value lengths. Rows that are in it need not be read from the database.</summary>
    public ValueLengthCache? Lengths { get; init; }

    /// <summary>
    /// Whether the store was compacted between the creation of the scan and the end of its last step. The sum may then lack rows
    /// that the compaction has removed.
    /// </summary>
    public bool SawCompaction { get; private set; }

    /// <summary>
    /// Whether the last step found that the database was replaced or is being replaced, for example by a received snapshot. The
    /// sum may then be incomplete.
    /// </summary>
    public bool SawReplacement { get; private set; }

    /// <summary>The total size in bytes of the revisions that were counted so far.</summary>
    public long Bytes { get; private set; }

    /// <summary>The part of <see cref="Bytes"/> that overwritten values and deletions take.</summary>
    public long HistoryBytes { get; private set; }

    /// <summary>An estimate of the bytes of memory that compacting the revisions counted so far would free.</summary>
    /// <remarks>The index counts its largest history twice.</remarks>
    public long HistoryMemory => _freed.Sum + _freed.Largest;

    /// <summary>Returns the size with which one revision of a key counts. A deletion has an empty value.</summary>
    public static long SizeOf(int keyLength, int valueLength) =>
        SpaceTotals.OfRevision(keyLength, valueLength, isLive: true).Bytes;

    public static long SizeOf(Change change) =>
        SizeOf(change.Key.Length, change.Row is null ? 0 : RowCodec.Decode(change.Row).Value.Length);

    /// <summary>Visits up to this many keys and revisions, or a MiB of them. Returns false when the scan is complete.</summary>
    public bool Step(int items = ItemsPerStep)
    {
        IndexAndRowsView reading = _keyspace.BeginRead();
        try
        {
            SawReplacement = reading.State != _state;
            BoltFinder? finder = reading.Rows.Finder();
            for (long end = Bytes + BackgroundPace.BytesPerStep; items > 0 && Bytes < end; items--)
            {
                if (_key?.RevisionAt(_next++) is { } revision && revision.Main <= Revision)
                {
                    Add(revision, reading.Rows, finder);
                }
                else if (!NextKey())
                {
                    return false;
                }
                else if (_key?.RevisionAt(0)?.Main > Revision)
                {
                    // A key that was created after the scan's revision does not count towards the step. Otherwise the scan might
                    // never end while a client creates keys quickly.
                    (items, _key) = (items + 1, null);
                }
            }

            return !SawReplacement;
        }
        finally
        {
            SawCompaction = _state.Compacted != Compacted;
            SawReplacement |= _state.IsEnding;
            reading.Rows.Release();
        }
    }

    private bool NextKey()
    {
        if (_key is { } counted && _keySize.Bytes > 0)
        {
            Tally?.Add(counted.Key, _keySize);
            long freed = counted.FreedBy(_keySize.HistoryRevisions, isDeleted: _live is null);
            _freed = (_freed.Sum + freed, Math.Max(_freed.Largest, freed));
        }

        _keySize = default;
        if (!_keys.MoveNext())
        {
            return false;
        }

        FoundKey key = _keys.Current;
        _key = key;
        _live = key.TryGet(Revision, out Revision live) ? live : null;
        _keptByCompaction = key.TryGet(Compacted, out Revision kept) ? kept : null;
        _keyLength = key.KeyLength;
        _next = 0;
        return true;
    }

    private void Add(Revision revision, BackendView rows, BoltFinder? finder)
    {
        // The last compaction does not keep this revision. It is in the index only because that compaction is still running.
        if (revision.Main <= Compacted && revision != _keptByCompaction)
        {
            return;
        }

        if (revision.IsTombstone)
        {
            Add(SpaceTotals.OfRevision(_keyLength, 0, isLive: false));
        }
        else if (Lengths?.Find(revision) is { } length)
        {
            Add(SpaceTotals.OfRevision(_keyLength, length, revision == _live));
        }
        else if (rows.TryGetRow(revision.Main, revision.Sub, out Row row, finder))
        {
            Add(SpaceTotals.OfRevision(_keyLength, RowCodec.Decode(row.Span).Value.Length, revision == _live));
        }
    }

    private void Add(SpaceTotals size)
    {
        _keySize += size;
        Bytes += size.Bytes;
        HistoryBytes += size.HistoryBytes;
    }
}
