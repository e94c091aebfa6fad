using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;

namespace Quorate.Mvcc;

/// <summary>
/// A member's key-value store with all its revisions (spec 02). Only the applier thread changes it. Readers use immutable views,
/// so they never wait for a write. They wait only while a snapshot replaces the store.
/// </summary>
internal sealed partial class Keyspace
{
    private readonly Backend _backend;
    private readonly IKeyLeases _leases;
    private readonly CompactionQueue _compactions;
    private StoreState _state;

    /// <param name="leases">The leases, already loaded from the database. The constructor attaches the keys to them.</param>
    public Keyspace(Backend backend, IKeyLeases leases)
        : this(backend, leases, new HeapPlan())
    {
    }

    internal Keyspace(Backend backend, IKeyLeases leases, HeapPlan heap)
    {
        Heap = heap;
        _changes = new RevisionWriter(backend);
        _backend = backend;
        _leases = leases;
        _compactions = new CompactionQueue(backend, heap, hash => CompactionHashed?.Invoke(hash));
        OldStates = new LongReadLimiter(() => BeginRead().View);
        _state = Load((key, lease) => leases.Attach(key.ToArray(), lease), makeRoom: null);
        _state.Leases = LeaseLookupOf(_state);
        heap.Register(HeapConsumer.Keys, () => State.Index.Bytes);
        _compactions.Resume(_state);
    }

    /// <summary>The current revision. It is 1 in a new store, and each request that changes keys adds one.</summary>
    public long Revision => State.Revision;

    /// <summary>The revision of the last compaction; -1 if there was none.</summary>
    public long CompactedRevision => State.Compacted;

    /// <summary>The number of keys that exist at the current revision.</summary>
    public long KeyCount => State.Index.Published.Live;

    internal HeapPlan Heap { get; }

    /// <summary>The newest view of the index. It may be empty while a snapshot is installed.</summary>
    internal KeyIndexView Keys => State.Index.Published;

    /// <summary>
    /// Whether a received snapshot is replacing the store and the old state has begun to end, which drops its index. New reads
    /// then wait until the new index is ready.
    /// </summary>
    internal bool IsLoading => State.IsEnding;

    /// <summary>Completes when <see cref="IsLoading"/> ends. Await it before a read, which would block its thread.</summary>
    internal Task Loaded => State.Succeeded;

    internal IndexPacker Packer => State.Packer;

    /// <inheritdoc cref="KeyIndex.PackableBytes"/>
    internal long PackableBytes => State.Index.PackableBytes;

    /// <summary>
    /// Tracks the long reads that hold old states of the store, and ends them if they keep too much memory or disk space.
    /// </summary>
    internal LongReadLimiter OldStates { get; }

    internal DeletedKeyLimiter DeletedKeys { get; } = new();

    /// <summary>Raised on the applier thread after each revision, with its changes.</summary>
    public event Action<long, IReadOnlyList<Change>>? Changed;

    /// <summary>Raised on the applier thread after a snapshot has replaced the whole store.</summary>
    public event Action? Replaced;

    /// <summary>
    /// The current state, for readers. The applier thread uses the field directly, because only it replaces the state.
    /// </summary>
    private StoreState State => Volatile.Read(ref _state);

    private KeyIndex Index => _state.Index;

    /// <summary>
    /// Returns a consistent set of state, revision, index and rows for a read. It is thread-safe. The caller must release the
    /// rows.
    /// </summary>
    internal IndexAndRowsView BeginRead()
    {
        while (true)
        {
            // The order of these reads matters. The index and the rows are taken after the revision, so they contain all changes
            // up to it. They may also contain later changes, which readers ignore.
            StoreState state = State;
            long compacted = state.Compacted;
            long revision = state.Revision;
            KeyIndexView root = state.Index.Published;
            if (state.Kept is { } kept)
            {
                if (!state.IsEnding && state.Compacted == compacted && kept.TryAcquire())
                {
                    return new IndexAndRowsView(state, revision, compacted, root, kept);
                }

                state.WaitIfEnding();
                continue;
            }

            BackendView view = _backend.AcquireView();
            if (state.Kept is null && state.Compacted == compacted)
            {
                // Kept is set before a snapshot replaces the database, and Compacted rises before rows are removed. Neither has
                // happened, so the view belongs to this state and has all rows that the reader may need.
                return new IndexAndRowsView(state, revision, compacted, root, view);
            }

            view.Release();
        }
    }

    /// <summary>
    /// Takes back memory that readers and watchers keep beyond their limits. The applier calls it before each step that makes
    /// more of the store obsolete, so the bound does not depend on how soon another thread runs.
    /// </summary>
    private void LimitRetainedMemory()
    {
        OldStates.LimitBatches(_backend.Retained);
        if (DeletedKeys.HasQueued)
        {
            // Events may use all the free room. A compaction that drops their keys frees as much as they then keep.
            DeletedKeys.Enforce(Keys, Math.Max(OldStates.MemoryLimit(), Heap.RoomFor(HeapConsumer.Events)));
        }
    }
}
