namespace Quorate.Mvcc.Watching;

/// <summary>
/// The watchers of one caller on one <c>Route</c> (a watched key or prefix). The list itself contains only the synced ones, which
/// get changes as they happen, and the lock of their feed guards it. The hub's lock guards the properties.
/// </summary>
internal sealed class WatchGroup(CallerWatchFeed feed) : List<Watcher>(1)
{
    public CallerWatchFeed Feed => feed;

    /// <summary>The number of watchers, including those that are not synced.</summary>
    public int Members { get; set; }

    /// <summary>The group of the next caller that watches the same key or prefix; null for the last group.</summary>
    public WatchGroup? Following { get; set; }

    public WatchGroup? Preceding { get; set; }

    /// <summary>Returns this group and the following ones.</summary>
    public IEnumerable<WatchGroup> OfAllCallers()
    {
        for (WatchGroup? group = this; group is not null; group = group.Following)
        {
            yield return group;
        }
    }

    public void Join(Watcher watcher)
    {
        watcher.Place = Count;
        Add(watcher);
    }

    /// <summary>Removes a watcher and moves the last one to its place. So a loop from the end to the start misses none.</summary>
    public void Leave(Watcher watcher)
    {
        Watcher last = this[^1];
        this[last.Place = watcher.Place] = last;
        RemoveAt(Count - 1);
    }
}
