namespace Quorate.Client.Watching;

/// <summary>
/// Limits the memory for responses that the watches of a client have received but their readers have not taken yet. Streams are
/// always read, so nothing accumulates in their HTTP/2 windows. Callers hold the lock of <see cref="WatchStreamPool"/>.
/// </summary>
internal sealed class WatchMemoryLimiter(int limit)
{
    private readonly HashSet<WatchSubscription> _holders = [];
    private long _unreadBytes;
    private long _backlog;

    /// <summary>How many slow readers may each have a stream of their own on a connection; 32 by default.</summary>
    public int MaxOwnStreams => Math.Max(1, limit / (6 << 20));

    /// <summary>The unread bytes that keep a reader busy until more arrive; 64 KiB by default.</summary>
    public long SmallBuffer => Third / 1024;

    /// <summary>
    /// The backlog beyond which a reader counts as slow; 4 MiB by default. It is small once backlogs take a third of the limit,
    /// or all unread responses two thirds, so that watches normally stop receiving before anything has to be dropped.
    /// </summary>
    public long MaxBacklog => _backlog > Third || _unreadBytes > 2L * Third ? SmallBuffer : Third / 16;

    /// <summary>
    /// The most that one response counts. A revision cannot be split, so its reader needs that memory in any case. With just over
    /// half of the limit, one response of any size fits, but two huge ones do not.
    /// </summary>
    public long MaxCharge => (limit / 2) + 1;

    private int Third => limit / 3;

    /// <summary>Changes the unread bytes of a watch, and its backlog, which is a part of them.</summary>
    public void Count(WatchSubscription watch, long bytes, long backlogBytes = 0)
    {
        _unreadBytes += bytes;
        _ = (watch.UnreadBytes += bytes) > 0 ? _holders.Add(watch) : _holders.Remove(watch);
        long backlog = Math.Min(watch.Backlog + backlogBytes, watch.UnreadBytes);
        (_backlog, watch.Backlog) = (_backlog + backlog - watch.Backlog, backlog);
    }

    /// <summary>
    /// If the unread responses exceed the limit, drops responses until an eighth of it is free, so that this is rarely needed.
    /// The rest is divided evenly among the watches, and what one does not need goes to the others. So only the slowest readers
    /// have responses dropped, which they fetch again later, and abandoned watches cannot crowd out the others.
    /// </summary>
    public void EnforceLimit()
    {
        if (_unreadBytes > limit)
        {
            (long room, int count) = (limit / 8 * 7, _holders.Count);
            foreach (WatchSubscription watch in _holders.OrderBy(each => each.UnreadBytes).ToList())
            {
                watch.Trim(room / count);
                (room, count) = (room - watch.UnreadBytes, count - 1);
            }
        }
    }
}
