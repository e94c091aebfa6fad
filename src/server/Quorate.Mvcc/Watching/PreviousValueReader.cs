using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Reads the key-value pairs that events have replaced. Like the rows of a range response, they are read from the database while
/// the client receives them, so they take no memory, however many they are and however slow the client is.
/// </summary>
internal sealed class PreviousValueReader : IDisposable
{
    private readonly MovableReadHold _read;
    private readonly long _compacted;

    /// <param name="firstRevision">The revision of the oldest event.</param>
    /// <param name="isLive">
    /// The value of <see cref="WatchOutput.IsLive"/>. If a compaction has overtaken live events, their previous pairs may be read
    /// from the state that was kept before it.
    /// </param>
    public PreviousValueReader(Keyspace keyspace, long firstRevision, bool isLive = false)
    {
        StoreStateView view = keyspace.BeginRead().View;
        if (isLive && firstRevision <= view.Compacted
            && keyspace.OldStates.BeforeCompaction?.Acquire(firstRevision - 1) is { } earlier)
        {
            view.Rows.Release();
            view = earlier;
        }

        _compacted = view.Compacted;
        _read = new MovableReadHold(keyspace.OldStates, view) { Holder = "watch with previous values" };
        _read.Require(new ReadPosition(Math.Max(firstRevision - 1, _compacted)));
        _read.Register(keyspace.OldStates);
    }

    /// <summary>
    /// Keeps the view of the database from being replaced or released until the scope is disposed, which must be soon. The
    /// results of <see cref="Of"/> are valid only within that scope.
    /// </summary>
    public Lock.Scope Enter() => _read.Enter();

    /// <summary>
    /// Returns the encoded pair that an event has replaced; the same each time. It is empty if the key did not exist, or if the
    /// revision before the event was compacted before this object was created.
    /// </summary>
    /// <exception cref="EtcdException"><see cref="LongReadLimiter"/> has ended the read.</exception>
    public ReadOnlySpan<byte> Of(WatchEvent change)
    {
        long at = change.Revision - 1;
        if (!change.HasPrevious || at < _compacted || _read.Index.Find(change.Change.Key) is not { } key
            || !key.TryGet(at, out Revision revision))
        {
            return default;
        }

        return RowFetcher.Fetch(_read.View, revision).Span;
    }

    public void Dispose() => _read.Dispose();
}
