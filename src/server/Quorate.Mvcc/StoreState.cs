using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Protocol;

namespace Quorate.Mvcc;

/// <summary>
/// The index of one database and its revisions. When a snapshot replaces the database, the keyspace builds a new state and
/// exchanges it as a whole, so readers never see a mixture.
/// </summary>
/// <remarks>
/// Only the applier thread writes these values. Readers on other threads use no lock. Each value is published with a volatile
/// write, after the data that it refers to is complete.
/// </remarks>
internal sealed class StoreState(KeyIndex index)
{
    private long _revision = 1;
    private long _compacted = -1;
    private KeyHash[] _compactionHashes = [];
    private BackendView? _kept;
    private volatile TaskCompletionSource<bool>? _successor;

    public Reading.PagingCountCache PageCounts { get; } = new();

    public KeyIndex Index => index;

    public IndexPacker Packer { get; } = new(index);

    /// <summary>
    /// Finds the lease of a key without reading its row; null if a row may name a lease that the lessor does not have. It is set
    /// before the state is published.
    /// </summary>
    public Reading.KeyLeaseLookup? Leases { get; set; }

    public long Revision
    {
        get => Volatile.Read(ref _revision);
        set => Volatile.Write(ref _revision, value);
    }

    /// <summary>The revision of the last compaction; -1 if there was none.</summary>
    public long Compacted
    {
        get => Volatile.Read(ref _compacted);
        set => Volatile.Write(ref _compacted, value);
    }

    /// <summary>The hashes that the last compactions computed, newest last.</summary>
    public KeyHash[] CompactionHashes
    {
        get => Volatile.Read(ref _compactionHashes);
        set => Volatile.Write(ref _compactionHashes, value);
    }

    /// <summary>
    /// The view that readers of this state use while its database is being replaced. It is null before that; readers then use the
    /// backend's current view.
    /// </summary>
    public BackendView? Kept
    {
        get => Volatile.Read(ref _kept);
        set => Volatile.Write(ref _kept, value);
    }

    /// <summary>
    /// True once the keyspace has begun to switch to the next state. New readers then wait until the next state is ready.
    /// </summary>
    public bool IsEnding => _successor is not null;

    /// <summary>Is incomplete while readers have to wait for the next state.</summary>
    public Task Succeeded => _successor?.Task ?? Task.CompletedTask;

    public void BeginEnding() => _successor ??= new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// Wakes the readers that wait for the next state. If that state could not be loaded (<paramref name="hasSuccessor"/> is
    /// false), they throw the error that the server has stopped.
    /// </summary>
    public void End(bool hasSuccessor) => _successor?.SetResult(hasSuccessor);

    public void WaitIfEnding()
    {
        if (_successor?.Task.Result == false)
        {
            throw EtcdErrors.ServerStopped;
        }
    }
}
