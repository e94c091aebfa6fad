using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Keeps a view of the rows from before each compaction, so that watchers which were behind can still read the compacted
/// revisions. <see cref="LongReadLimiter"/> limits the disk space and memory that these views keep. If it ends a view, the
/// watchers that needed it are cancelled as compacted. It is thread-safe.
/// </summary>
/// <param name="isNeeded">
/// Returns whether a watcher may still read a revision from the first argument up to, but not including, the second.
/// </param>
internal sealed class PreCompactionViews(Keyspace keyspace, Func<long, long, bool> isNeeded)
{
    /// <summary>The kept views, oldest first. Only the applier thread replaces the array.</summary>
    private volatile State[] _states = [];

    /// <summary>Keeps the present rows. The applier calls this just before it compacts at the given revision.</summary>
    public void Keep(long compaction)
    {
        var state = new State(this, keyspace.BeginRead().View, compaction) { Holder = "watcher behind a compaction" };
        _states = [.. _states.Where(each => each.Pages is not null), state];
        state.Register(keyspace.OldStates);
    }

    /// <summary>
    /// Returns the oldest kept view that precedes a compaction above the given revision, with the first and last revision that
    /// can be read from it; null if there is none. The caller must release the view.
    /// </summary>
    public (BackendView Rows, long First, long Last)? Find(long revision)
    {
        // A watcher that reads from this revision on will need each of these states in turn, so record progress for all of them.
        // Otherwise the later ones would count as stalled, and be ended first.
        State[] ahead = Array.FindAll(_states, state => revision < state.Compaction);
        Array.ForEach(ahead, state => state.Touch());
        foreach (State state in ahead)
        {
            if (state.Acquire() is { } rows)
            {
                return (rows, state.First, state.Last);
            }
        }

        return null;
    }

    public void Clear() => Array.ForEach(_states, state => state.Dispose());

    /// <summary>
    /// Whether some watcher can still use a state. That includes a watcher at an earlier revision, but only if the kept states
    /// from there on form an unbroken chain. If one of them has ended, the watcher is cancelled as compacted before it reaches
    /// this state.
    /// </summary>
    private bool IsNeeded(State state)
    {
        long first = state.First;
        foreach (State earlier in Enumerable.Reverse(_states))
        {
            first = earlier.Compaction == first && earlier.Pages is not null ? earlier.First : first;
        }

        return isNeeded(first, state.Compaction);
    }

    private sealed class State(PreCompactionViews history, StoreStateView view, long compaction) : LongReadHold
    {
        private BackendView? _rows = view.Rows;

        public long First { get; } = view.Compacted;

        public long Last { get; } = view.Revision;

        public long Compaction => compaction;

        public override bool IsAbandoned => false;

        public override BoltReadTransaction? Pages => _rows?.Committed;

        public override (KeyIndexView? Index, BackendView View)? Memory => _rows is { } rows ? (null, rows) : null;

        public BackendView? Acquire()
        {
            using Lock.Scope step = Enter();
            return _rows?.TryAcquire() == true ? _rows : null;
        }

        public override bool Renew(in StoreStateView newest)
        {
            if (!history.IsNeeded(this))
            {
                Dispose();
            }

            return base.Renew(newest);
        }

        protected override void Release()
        {
            _rows!.Release();
            _rows = null;
        }
    }
}
