using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// Briefly keeps the state from before a compaction, so that events which are still on their way to watchers get their previous
/// values although those are compacted. Correctness does not depend on it: etcd omits such values too (spec 02 §7). It is
/// thread-safe.
/// </summary>
/// <param name="isDispatched">
/// Returns whether <c>WatchHub</c> has passed on the events of all revisions up to that of the compaction.
/// </param>
internal sealed class StateBeforeCompaction(StoreStateView view, Func<bool> isDispatched) : LongReadHold
{
    private StoreStateView _view = view;
    private bool _wasDispatched;

    public override BoltReadTransaction? Pages => _view.Rows?.Committed;

    public override (KeyIndexView? Index, BackendView View)? Memory => _view.Rows is { } rows ? (_view.Root, rows) : null;

    /// <summary>
    /// Returns the kept state if the revision can be read from it; otherwise null. The caller must release the rows.
    /// </summary>
    public StoreStateView? Acquire(long revision)
    {
        using Lock.Scope step = Enter();
        return revision >= _view.Compacted && revision <= _view.Revision && _view.Rows?.TryAcquire() == true ? _view : null;
    }

    /// <summary>
    /// <c>LongReadLimiter</c> calls this periodically. It ends the hold one call after the events were found to be dispatched,
    /// which gives the streams that send them time to acquire the state.
    /// </summary>
    public override void Tick()
    {
        base.Tick();
        if (_wasDispatched)
        {
            Dispose();
        }

        _wasDispatched = isDispatched();
    }

    public override bool Renew(in StoreStateView newest) => Pages is null;

    protected override void Release()
    {
        _view.Rows.Release();
        _view = default;
    }
}
