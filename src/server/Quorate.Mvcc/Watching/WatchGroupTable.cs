namespace Quorate.Mvcc.Watching;

/// <summary>
/// Finds the groups of watchers by their <c>Route</c>. Each caller that watches a route has one group, and the groups of a route
/// form a linked list. Joining and leaving take constant time, however many callers watch the route. The hub's lock guards it.
/// </summary>
internal sealed class WatchGroupTable
{
    private readonly RouteTable<WatchGroup> _first = new();

    /// <summary>All groups except the first of each route. Most routes have only one caller, and so need no entry here.</summary>
    private readonly Dictionary<(Route, CallerWatchFeed), WatchGroup> _others = [];

    /// <summary>
    /// Fills the list with the first group of each route that matches a key: the key itself, or a prefix of it.
    /// </summary>
    public void Find(ReadOnlySpan<byte> key, List<WatchGroup> found) => _first.Find(key, found);

    /// <summary>
    /// Counts one more watcher in a feed's group on a route, and returns the group. It creates the group if necessary.
    /// </summary>
    public WatchGroup Join(Route route, CallerWatchFeed feed)
    {
        WatchGroup first = _first[route] ??= new WatchGroup(feed);
        WatchGroup? group = first;
        if (first.Feed != feed && !_others.TryGetValue((route, feed), out group))
        {
            _others[(route, feed)] = group = new WatchGroup(feed) { Preceding = first, Following = first.Following };
            first.Following?.Preceding = group;
            first.Following = group;
        }

        group.Members++;
        return group;
    }

    public void Leave(Route route, WatchGroup group)
    {
        if (--group.Members > 0)
        {
            return;
        }

        group.Following?.Preceding = group.Preceding;
        if (group.Preceding is not null)
        {
            group.Preceding.Following = group.Following;
            _others.Remove((route, group.Feed));
        }
        else if ((_first[route] = group.Following) is { } promoted)
        {
            _others.Remove((route, promoted.Feed));
        }

        (group.Preceding, group.Following) = (null, null);
    }
}
