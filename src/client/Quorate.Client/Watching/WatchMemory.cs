using Quorate.Client.Connections;

namespace Quorate.Client.Watching;

/// <summary>
/// Bounds what the watches of a client have received but not read. A third of the limit is common to all watches. The rest gives
/// each paused stream room for its HTTP/2 window and for its last message. All other streams are read at once, so nothing stays
/// in their windows. Callers hold the lock of <see cref="WatchStreams"/>.
/// </summary>
internal sealed class WatchMemory(int limit)
{
    private readonly HashSet<WatchSubscription> _holders = [];
    private readonly Dictionary<SharedWatchStream, (WatchSubscription Watch, TaskCompletionSource End)> _pauses = [];
    private long _unreadBytes;

    public long CommonBytes => limit / 3;

    public int MaxPauses => Math.Max(1, limit / 3 / MemberConnection.StreamWindow);

    /// <summary>Returns a task that ends when the stream may be read again; null if it is not paused.</summary>
    public Task? PauseOf(SharedWatchStream stream) => _pauses.GetValueOrDefault(stream).End?.Task;

    /// <summary>Lets flow control hold back the member for a stream's only watch, if another window fits.</summary>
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
    /// If the common part is full, frees a quarter, so that this is rare. The rest is shared evenly, and what a watch does not
    /// need goes to the others. So only the slowest readers lose events, and abandoned watches cannot crowd out the others.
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
