using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>
/// Watches with streams of their own, which share their progress requests. A Quorate member answers the request of one with a
/// list of all that are quiet on the same connection, and those postpone theirs. A watch that is not listed, as at Go etcd, goes
/// on asking for itself. It is thread-safe.
/// </summary>
internal sealed class ProgressGroup(TimeProvider time)
{
    /// <summary>The least time between first requests for a list. Many watches may ask before one arrives.</summary>
    public static readonly TimeSpan ListSpacing = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private readonly Dictionary<long, (OwnWatchChannel Watch, Listing Listing)> _watches = [];
    private long _spacedAt;

    /// <summary>How a watch has last been listed since it was due.</summary>
    private enum Listing
    {
        /// <summary>Not at all, alone, or with a postponement. So if it is due, nobody fetches lists for it.</summary>
        None,

        /// <summary>With other watches, in the list that it has fetched itself.</summary>
        Own,

        /// <summary>In the list of another watch, which was of no use to it. It needs reports of its own.</summary>
        Useless,
    }

    /// <summary>
    /// Adds a watch, and returns the id that it must use at members. Ids are random, so that no other watch in a list, such as
    /// one that the proxy has opened for a client to catch up, can be mistaken for it.
    /// </summary>
    public long Add(OwnWatchChannel watch)
    {
        long id = Random.Shared.NextInt64(int.MaxValue, long.MaxValue);
        lock (_lock)
        {
            _watches.Add(id, (watch, Listing.None));
        }

        return id;
    }

    public void Remove(long id)
    {
        lock (_lock)
        {
            _watches.Remove(id);
        }
    }

    /// <summary>Returns a watch that is due to its usual interval, and decides whether its request asks for a list.</summary>
    public bool NoteDue(long id)
    {
        lock (_lock)
        {
            if (!_watches.TryGetValue(id, out (OwnWatchChannel Watch, Listing Listing) due))
            {
                return false;
            }

            due.Watch.EndPostponement();
            _watches[id] = (due.Watch, Listing.None);
            if (due.Listing == Listing.None && time.GetElapsedTime(_spacedAt) >= ListSpacing)
            {
                _spacedAt = time.GetTimestamp();
                return true;
            }

            return due.Listing == Listing.Own;
        }
    }

    public void Receive(WatchResponse response, OwnWatchChannel asker)
    {
        QuietWatchList list = QuietWatches.ListOf(response);
        lock (_lock)
        {
            foreach ((long id, long since) in list.Ids.Zip(list.Since))
            {
                if (_watches.GetValueOrDefault(id).Watch is not { } watch)
                {
                    continue;
                }

                bool hasAdvanced = watch.TryAdvance(since, response.Header);
                if (watch == asker)
                {
                    _watches[id] = (watch, list.Ids.Count > 1 ? Listing.Own : Listing.None);
                }
                else if (hasAdvanced)
                {
                    _watches[id] = (watch, Listing.None);
                    watch.Postpone();
                }
                else
                {
                    _watches[id] = (watch, Listing.Useless);
                }
            }
        }
    }
}
