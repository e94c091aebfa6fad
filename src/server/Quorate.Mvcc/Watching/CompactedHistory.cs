using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Holds the rows from before each compaction until the watchers that were behind have read them. <see cref="OldStates"/> limits
/// the cost; a watcher whose state it ends is cancelled as compacted. It is thread-safe.
/// </summary>
/// <param name="isNeeded">Returns whether a watcher may still read from the first revision on, and before the second.</param>
internal sealed class CompactedHistory(Keyspace keyspace, Func<long, long, bool> isNeeded)
{
    /// <summary>The oldest is first. Only the applier thread replaces the array.</summary>
    private volatile State[] _states = [];

    /// <summary>The applier calls it before it compacts at a revision.</summary>
    public void Keep(long compaction)
    {
        var state = new State(this, keyspace.BeginRead().View, compaction) { Holder = "watcher behind a compaction" };
        _states = [.. _states.Where(each => each.Pages is not null), state];
        state.Register(keyspace.OldStates);
    }

    /// <summary>
    /// Returns the oldest rows that have compacted revisions from a given one on, with the first and last revision that they
    /// have; null if there are none. The caller must release the rows.
    /// </summary>
    public (BackendView Rows, long First, long Last)? Find(long revision)
    {
        // The watcher is making progress towards all of these.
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

    /// <summary>A watcher needs a state only if it can get there without a gap.</summary>
    private bool IsNeeded(State state)
    {
        long first = state.First;
        foreach (State earlier in Enumerable.Reverse(_states))
        {
            first = earlier.Compaction == first && earlier.Pages is not null ? earlier.First : first;
        }

        return isNeeded(first, state.Compaction);
    }

    private sealed class State(CompactedHistory history, StateView view, long compaction) : StateHold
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

        public override bool Renew(in StateView newest)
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
