using System.Runtime.CompilerServices;
using Grpc.Core;
using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// The state from which a response or a hash reads: a view of the index and a view of the database. A long read moves on to the
/// newest views, so that it does not keep old pages and memory in use. That is safe until a compaction passes the revision that
/// it reads, because rows never change and only a compaction removes them. After that it keeps the views that it has. The object
/// takes over the duty to release the rows of the given state.
/// </summary>
internal sealed class MovableReadHold(LongReadLimiter states, StoreStateView reading) : LongReadHold
{
    /// <summary>The memory overhead in bytes of a read and of its encoder.</summary>
    private const int BaseSize = 1024;

    /// <summary>
    /// Once a read has kept this many bytes of rows between finding and sending them, it keeps no more. Further rows are looked
    /// up twice: once for the size of the response, and again when they are sent. For a sorted or filtered keys-only list, the
    /// second lookup reads the database, because only rows of consecutive keys can be rebuilt from the index.
    /// </summary>
    private const int MaxKept = 4 << 20;

    private KeyIndexView? _index = reading.Root;
    private BackendView? _view = reading.Rows;
    private Reservation? _memory;
    private RowChunk? _kept;
    private RowChunk? _loaded;
    private long _keptBytes;

    /// <summary>
    /// The bytes that the read has taken before <see cref="Prolong"/> gives it a reservation. They are charged at that point.
    /// </summary>
    private long _uncounted = BaseSize;

    /// <summary>
    /// The size in bytes of the largest array of rows that a <c>RowChunk</c> of this read has had. It stays charged, so that
    /// there is always memory to load any one chunk again.
    /// </summary>
    private int _largestChunk;

    /// <summary>The bytes that are reserved for rebuilding the rows of a keys-only chunk from the index.</summary>
    private int _buildingRoom;
    private long _maxCompaction = reading.Revision;

    /// <summary>Raised before the read releases its view of the database, after which the rows from it are invalid.</summary>
    public event Action? LeavingView;

    /// <summary>Finds the lease of a key without its row; null if leases must be read from the rows.</summary>
    public KeyLeaseLookup? Leases { get; init; }

    /// <inheritdoc cref="View"/>
    public KeyIndexView Index => _index ?? throw Failure;

    /// <summary>The revision of the store when the read began.</summary>
    public long Revision { get; } = reading.Revision;

    /// <summary>
    /// Whether this is the response to a write that was applied. Its errors must then say that only the response is lost, so that
    /// the client does not assume that the write has failed.
    /// </summary>
    public bool FollowsWrite { get; init; }

    /// <summary>
    /// Whether the reader is in the middle of a walk over <see cref="Index"/>. The read may then move to a newer view of the
    /// database, but must keep its view of the index.
    /// </summary>
    public bool IsScanning { get; set; }

    /// <summary>
    /// A walk over <see cref="Index"/> that is suspended between two steps. It refers to the whole index, so it is kept here,
    /// where the end of the read drops it, however long its reader waits. Use it only inside <see cref="LongReadHold.Enter"/>.
    /// </summary>
    public IEnumerator<int>? Steps { get; set; }

    /// <exception cref="EtcdException">
    /// The read was ended to free memory or disk space, or because the store has failed.
    /// </exception>
    public BackendView View => _view ?? throw Failure;

    public override BoltReadTransaction? Pages => _view?.Committed;

    public override (KeyIndexView? Index, BackendView View)? Memory =>
        _index is { } index && _view is { } view ? (index, view) : null;

    public override void Touch()
    {
        base.Touch();
        _memory?.Touch();
    }

    /// <summary>
    /// Declares a position in the history that will be read, so that the read never moves to a state in which it is compacted. It
    /// must be called before <see cref="Prolong"/>.
    /// </summary>
    public void Require(ReadPosition position) => _maxCompaction = Math.Min(_maxCompaction, position.MaxCompaction);

    /// <summary>
    /// Prepares a read that cannot be completed at once: subjects it to the limits on old states
    /// (<see cref="LongReadHold.Register"/>), and charges its memory to an account from now on. Further calls do nothing.
    /// </summary>
    public void Prolong(Account account)
    {
        if (_memory is null)
        {
            _memory = account.Reserve(() => Fail(Shortage()));
            Charge(_uncounted);
            Register(states);
        }
    }

    /// <summary>Counts memory that the read has taken, or given back if the number is negative.</summary>
    /// <exception cref="EtcdException">Memory is short.</exception>
    public void Charge(long bytes)
    {
        if (_memory is null)
        {
            _uncounted += bytes;
        }
        else if (!_memory.TryAdd(bytes))
        {
            throw Shortage();
        }
    }

    /// <summary>Like <see cref="Charge"/>, for memory that the read can do without. Returns false if there is none.</summary>
    public bool TryChargeSpare(long bytes)
    {
        _uncounted += _memory is null ? bytes : 0;
        return _memory?.TryAddSpare(bytes) != false;
    }

    /// <summary>Keeps the rows of a chunk until they are sent, if there is memory to spare.</summary>
    /// <exception cref="EtcdException">There is not even memory to load the chunk later.</exception>
    public void Keep(RowChunk chunk, Row[] rows)
    {
        int bytes = rows.Length * Unsafe.SizeOf<Row>();
        if (bytes > _largestChunk)
        {
            Charge(bytes - _largestChunk);
            _largestChunk = bytes;
        }

        bytes += chunk.BuiltBytes;
        _uncounted += _memory is null ? chunk.BuiltBytes : 0;
        if (_memory is null || (_keptBytes < MaxKept && _memory.TryAddSpare(bytes)))
        {
            (chunk.Rows, chunk.NextKept, _kept) = (rows, _kept, chunk);
            _keptBytes += _memory is null ? 0 : bytes;
        }
    }

    /// <summary>
    /// Looks up the rows of a chunk again. The chunk keeps them until another chunk is loaded, or the read leaves its view of the
    /// database.
    /// </summary>
    public Row[] Load(RowChunk chunk)
    {
        _loaded?.Rows = null;
        _loaded = chunk;
        FoundKey[]? keys = TryReserveRebuild(chunk) ? new FoundKey[chunk.Count] : null;
        Revision[] revisions = chunk.RevisionsIn(Index, keys);
        Row[] rows = keys is null ? Fetch(revisions) : KeysOnlyRowBuilder.Build(this, keys, revisions, out _);

        // The size of the response has already been sent, so rows that are built again must have the same size as before. They
        // can differ only if a damaged database has lost the lease of a key.
        return chunk.Rows = chunk.BuiltBytes == 0 || ResponseRows.SizeOf(rows, keysOnly: true) == chunk.Size
            ? rows : throw new EtcdException(StatusCode.Unavailable, "etcdserver: a key refers to a lease that does not exist");
    }

    public Row[] Fetch(ReadOnlySpan<Revision> revisions) => RowFetcher.Fetch(View, revisions);

    public RowParts PartsOf(Revision one) => RowCodec.Decode(RowFetcher.Fetch(View, one).Span);

    /// <summary>
    /// Returns the create revision and the version of a put. The index has them only for the newest revision of a key, so it
    /// reads the row if the key has changed since the put.
    /// </summary>
    public (long Created, long Version) GenerationOf(in FoundKey key, Revision put)
    {
        if (key.GenerationOf(put) is { } known)
        {
            return known;
        }

        RowParts row = PartsOf(put);
        return (row.Created, row.Version);
    }

    public override bool Renew(in StoreStateView newest)
    {
        lock (Gate)
        {
            if (_view is not null && newest.Compacted <= _maxCompaction
                && (!IsScanning || _view.Committed.Database == newest.Rows.Committed.Database))
            {
                _index = IsScanning ? _index : newest.Root;
                if (_view != newest.Rows)
                {
                    DropRows();
                    _view.Release();
                    _view = newest.Rows;
                    _view.TryAcquire();
                }
            }

            return _view == newest.Rows && _index == newest.Root;
        }
    }

    protected override void Release()
    {
        DropRows();
        _view!.Release();
        (_view, _index, Steps) = (null, null, null);
        _memory?.Dispose();
    }

    /// <summary>
    /// Reserves memory to rebuild a keys-only chunk from the index. Returns false if the chunk cannot be rebuilt or memory is
    /// short. The caller then reads the stored rows, which need no buffer.
    /// </summary>
    private bool TryReserveRebuild(RowChunk chunk)
    {
        if (chunk is { BuiltBytes: 0 } or { FirstKey: null }
            || (chunk.BuiltBytes > _buildingRoom && _memory?.TryAddSpare(chunk.BuiltBytes - _buildingRoom) == false))
        {
            return false;
        }

        _buildingRoom = Math.Max(_buildingRoom, chunk.BuiltBytes);
        return true;
    }

    private EtcdException Shortage() => FollowsWrite
        ? new(StatusCode.Unavailable, MemoryBudget.LostResponseText)
        : new(StatusCode.ResourceExhausted, MemoryBudget.ShortageText);

    /// <summary>
    /// Forgets the rows of all chunks. They point into the view of the database that is about to be released, and would keep its
    /// batches of writes from being garbage-collected.
    /// </summary>
    private void DropRows()
    {
        LeavingView?.Invoke();
        for (; _kept is not null; _kept = _kept.NextKept)
        {
            _kept.Rows = null;
        }

        _loaded?.Rows = null;
        _memory?.Remove(_keptBytes);
        _keptBytes = 0;
    }
}
