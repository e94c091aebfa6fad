using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// Keeps a state of the store for work that may take long. <see cref="LongReadLimiter"/> can end it between any two steps, so
/// the state may be used only inside <see cref="Enter"/>.
/// </summary>
internal abstract class LongReadHold : IDisposable
{
    private LongReadLimiter? _states;
    private Exception? _failure;

    /// <summary>Raised when <see cref="Fail"/> has ended the hold, on the thread that called it.</summary>
    public event Action? Failed;

    /// <summary>A short description of the reader, such as "hash" or "response", for log messages.</summary>
    public required string Holder { get; init; }

    /// <summary>
    /// Whether the state is held for another member, as for sending it a snapshot. Unless they are abandoned, such holds are
    /// ended after those of clients. They fail with an <see cref="IOException"/>.
    /// </summary>
    public bool IsForPeer { get; init; }

    /// <summary>
    /// Whether the holder has made no progress for so long that it will probably never continue. The holds of
    /// <c>PreCompactionViews</c> never count as abandoned, because lagging watchers often pause and continue.
    /// </summary>
    public virtual bool IsAbandoned => Idle > LongReadLimiter.AbandonedAfter;

    /// <summary>The time since the last progress. <see cref="LongReadLimiter"/> counts it up.</summary>
    public TimeSpan Idle { get; set; }

    /// <summary>
    /// For how long the hold has kept a state that is not the newest. <see cref="LongReadLimiter"/> counts it up, and resets it
    /// when the hold keeps nothing old.
    /// </summary>
    public TimeSpan Age { get; set; }

    /// <summary>The read transaction that keeps pages of the database from being reused; null once the hold has ended.</summary>
    public abstract BoltReadTransaction? Pages { get; }

    /// <summary>
    /// What the hold keeps in memory: a view of the key index, if any, and a view of the database with the batches of writes that
    /// were uncommitted when it was taken. It is null if the hold keeps neither.
    /// </summary>
    public virtual (KeyIndexView? Index, BackendView View)? Memory => null;

    protected Lock Gate { get; } = new();

    /// <summary>What to throw if the state is used after the hold has ended.</summary>
    protected Exception Failure => Volatile.Read(ref _failure) ?? new ObjectDisposedException(Holder);

    /// <summary>
    /// Subjects the hold to the reclaimer's limits on memory and disk space. It must be called before the holder waits for
    /// anything, or the state could be kept without limit. Further calls do nothing.
    /// </summary>
    public void Register(LongReadLimiter states)
    {
        if (_states is null)
        {
            (_states = states).Add(this);
        }
    }

    /// <summary>
    /// Takes the hold's lock for a short step of reading, and records progress. Until the scope is disposed, no other thread can
    /// end the hold or move it to a newer state.
    /// </summary>
    public Lock.Scope Enter()
    {
        Touch();
        return Gate.EnterScope();
    }

    /// <summary>Records that the holder has made progress, so that it does not count as stalled and is not ended early.</summary>
    public virtual void Touch() => Idle = TimeSpan.Zero;

    public void ThrowIfEnded() => _ = Pages ?? throw Failure;

    /// <summary>
    /// Moves the hold to the newest state if that still has what the holder needs. Returns true if the hold keeps nothing old
    /// afterwards. By default a hold cannot move, so this only checks whether its pages are old.
    /// </summary>
    public virtual bool Renew(in StoreStateView newest) => !HasOldPages(newest);

    /// <summary>Records that <see cref="LongReadLimiter.Interval"/> has passed.</summary>
    public virtual void Tick() => Idle += LongReadLimiter.Interval;

    public bool HasOldPages(in StoreStateView newest) => Pages is { } own
        && (own.Database != newest.Rows.Committed.Database || own.TransactionId < newest.Rows.Committed.TransactionId);

    /// <summary>
    /// Ends the hold, so that its holder gets this error at the next use. Returns false if it had ended already.
    /// </summary>
    public bool Fail(Exception error)
    {
        if (!TryEnd(error))
        {
            return false;
        }

        Failed?.Invoke();
        return true;
    }

    public void Dispose() => TryEnd(null);

    /// <summary>Drops every reference to the state. It is called once, under the lock.</summary>
    protected abstract void Release();

    private bool TryEnd(Exception? failure)
    {
        lock (Gate)
        {
            if (Pages is null)
            {
                return false;
            }

            Volatile.Write(ref _failure, failure);
            Release();
        }

        _states?.Remove(this);
        return true;
    }
}
