namespace Quorate.Mvcc.Watching;

/// <summary>A single watch on a stream. The lock of its feed guards all its state.</summary>
/// <param name="number">A number that is unique within the feed.</param>
internal sealed class Watcher(WatchStream stream, long id, KeyRange range, long number)
{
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

    /// <summary>Whether its start was compacted already. It is cancelled even if that history is kept for others.</summary>
    public bool StartsCompacted { get; init; }

    /// <summary>
    /// The first revision whose events were not sent yet. Sorted sets of lagging watchers depend on it, so it may change only
    /// while the watcher is in none of them.
    /// </summary>
    public long Next { get; set; }

    public WatcherState State { get; set; }

    public WatchGroup Group { get; set; } = null!;

    /// <summary>Its index in <see cref="Group"/> while it is synced.</summary>
    public int Place { get; set; }

    /// <summary>Whether its range has all keys of its route.</summary>
    public bool IsExact { get; set; }

    /// <summary>Whether events were sent since the last periodic progress response.</summary>
    public bool WasActive { get; set; }

    /// <summary>Whether it wants all events of its route, so that they need no filtering.</summary>
    public bool WantsAll => IsExact && !SkipsPuts && !SkipsDeletes;

    /// <summary>
    /// Whether it has received all events up to the revision that its feed has reached, and awaits no later one.
    /// </summary>
    public bool IsAt(long revision) => State == WatcherState.Synced && Next <= revision + 1;

    public bool Wants(ReadOnlySpan<byte> key, bool isDelete) =>
        !(isDelete ? SkipsDeletes : SkipsPuts) && (IsExact || range.Contains(key));
}
