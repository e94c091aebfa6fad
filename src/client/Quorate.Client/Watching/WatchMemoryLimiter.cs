using Quorate.Client.Connections;

namespace Quorate.Client.Watching;

/// <summary>
/// Limits the memory for responses that the watches of a client have received but their readers have not taken yet. A third of
/// the limit is a pool for all watches. The other two thirds are reserved for paused streams: each needs room for its HTTP/2
/// window and for its last message. All other streams are read continuously, so nothing accumulates in their windows. Callers
/// hold the lock of <see cref="WatchStreamPool"/>.
/// </summary>
internal sealed class WatchMemoryLimiter(int limit)
{
    private readonly HashSet<WatchSubscription> _holders = [];
    private readonly Dictionary<SharedWatchStream, (WatchSubscription Watch, TaskCompletionSource End)> _pauses = [];
    private long _unreadBytes;

    public long CommonBytes => limit / 3;

    public int MaxPauses => Math.Max(1, limit / 3 / MemberConnection.StreamWindow);

    /// <summary>Returns a task that ends when the stream may be read again; null if it is not paused.</summary>
    public Task? PauseOf(SharedWatchStream stream) => _pauses.GetValueOrDefault(stream).End?.Task;

    /// <summary>
    /// Stops reading the stream whose only watch this is, so that flow control holds the member back. It does nothing if the
    /// memory reserved for paused streams is used up.
    /// </summary>
    public void Pause(WatchSubscription watch)
    {
        if (_pauses.Count < MaxPauses)
        {
            _pauses.Add(watch.Stream!, (watch, new(TaskCreationOptions.RunContinuationsAsynchronously)));
        }
    }

    public void Unpause(SharedWatchStream stream)
    {
        if (_pauses.Remove(stream, out var pause))
        {
            pause.End.SetResult();
        }
    }

    public void Count(WatchSubscription watch, long bytes)
    {
        _unreadBytes += bytes;
        _ = (watch.UnreadBytes += bytes) > 0 ? _holders.Add(watch) : _holders.Remove(watch);
    }

    /// <summary>
    /// If the unread responses exceed the pool that all watches share (<c>CommonBytes</c>), drops responses until a quarter of
    /// the pool is free, so that this is rarely needed. The other three quarters are divided evenly among the watches, and what
    /// one does not need goes to the others. So only the slowest readers have responses dropped, which they fetch again later,
    /// and abandoned watches cannot crowd out the others.
    /// </summary>
    public void EnforceLimit()
    {
        if (_unreadBytes > CommonBytes && _unreadBytes - _pauses.Values.Sum(pause => Reserved(pause.Watch)) > CommonBytes)
        {
            (long room, int count) = (CommonBytes / 4 * 3, _holders.Count);
            foreach (WatchSubscription watch in _holders.OrderBy(Common).ToList())
            {
                while (Common(watch) > room / count)
                {
                    watch.DropNewest();
                }

                (room, count) = (room - Common(watch), count - 1);
            }
        }
    }

    private long Common(WatchSubscription watch) => watch.UnreadBytes - Reserved(watch);

    private long Reserved(WatchSubscription watch) =>
        _pauses.GetValueOrDefault(watch.Stream!).Watch == watch ? Math.Min(watch.UnreadBytes, CommonBytes / MaxPauses) : 0;
}
