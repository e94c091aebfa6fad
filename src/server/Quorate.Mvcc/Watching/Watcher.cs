using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Mvcc.Watching;

/// <summary>A single watch on a stream. The lock of its feed guards all its state.</summary>
/// <param name="number">A number that is unique within the feed.</param>
internal sealed class Watcher(WatchStream stream, long id, KeyRange range, long number)
{
    private long _sent;

    public WatchStream Stream => stream;

    public long Id => id;

    public KeyRange Range => range;

    public long Number => number;

    public WatchCounter? Counter { get; } = stream.Counter;

    public bool SkipsPuts { get; init; }

    public bool SkipsDeletes { get; init; }

    public bool WithPrevious { get; init; }

    public bool MayFragment { get; init; }

    public bool NotifiesProgress { get; init; }

    /// <summary>
    /// Whether the start revision was already compacted when the watch was created. Such a watch is cancelled even if those
    /// revisions are still kept for watchers that were created earlier.
    /// </summary>
    public bool StartsCompacted { get; init; }

    /// <summary>
    /// The first revision whose events have not been queued for the client. For a synced watcher it advances only when events are
    /// queued, so it may be far below the store's revision. Sorted sets of lagging watchers are ordered by it, so it may change
    /// only while the watcher is in none of them.
    /// </summary>
    public long Next { get; set; }

    /// <summary>
    /// The revision of the last event that was queued for the client. Before the first one, it is the revision before the
    /// requested start, where a resumed watch has had its last event; -1 if no start was requested.
    /// </summary>
    public long LastEvent { get; set; }

    public WatcherState State { get; set; }

    public WatchGroup Group { get; set; } = null!;

    /// <summary>
    /// The watcher's index in the list of its <see cref="Group"/>. It is valid only while the watcher is synced.
    /// </summary>
    public int Place { get; set; }

    /// <summary>
    /// Whether the key or prefix under which the watcher is registered (its <c>Route</c>) covers only keys of its range, so that
    /// the keys of events need no check.
    /// </summary>
    public bool IsExact { get; set; }

    /// <summary>
    /// Whether events were queued for the watcher since the last round of periodic progress responses. If so, the next round
    /// skips it.
    /// </summary>
    public bool WasActive { get; set; }

    /// <summary>
    /// Whether the watcher wants all events of the key or prefix that it is registered under, so that they need no filtering.
    /// </summary>
    public bool WantsAll => IsExact && !SkipsPuts && !SkipsDeletes;

    /// <summary>
    /// Whether a progress response may name the revision that the feed has just reached. The watcher must be synced, so that all
    /// its events up to there are queued. It must also not have asked to start further in the future, because its client would
    /// otherwise resume at an earlier revision than it asked for.
    /// </summary>
    public bool IsAt(long revision) => State == WatcherState.Synced && Next <= revision + 1;

    /// <summary>Asserts that the events which leave for the client follow all earlier ones, wherever they were read.</summary>
    public void NoteSent(IReadOnlyList<WatchEvent> events)
    {
        Require(events[0].Revision > _sent, $"a watcher would get revision {events[0].Revision} after {_sent}");
        _sent = events[^1].Revision;
    }

    public bool Wants(ReadOnlySpan<byte> key, bool isDelete) =>
        !(isDelete ? SkipsDeletes : SkipsPuts) && (IsExact || range.Contains(key));
}
