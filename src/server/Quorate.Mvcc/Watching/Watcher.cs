namespace Quorate.Mvcc.Watching;

/// <summary>A single watch on a stream. The hub's lock guards all its state.</summary>
/// <param name="number">A number that is unique within the hub.</param>
internal sealed class Watcher(WatchStream stream, long id, KeyRange range, long number)
{
    public WatchStream Stream => stream;

    public long Id => id;

    public KeyRange Range => range;

    public long Number => number;

    public bool SkipsPuts { get; init; }

    public bool SkipsDeletes { get; init; }

    public bool WithPrevious { get; init; }

    public bool MayFragment { get; init; }

    public bool NotifiesProgress { get; init; }

    /// <summary>
    /// The first revision whose events were not sent yet. Sorted sets of lagging watchers depend on it, so it may change only
    /// while the watcher is in none of them.
    /// </summary>
    public long Next { get; set; }

    /// <summary>True if the watcher receives changes as they happen; false if it still reads older ones from the store.</summary>
    public bool IsSynced { get; set; }

    /// <summary>
    /// True if the watch was cancelled because its revision is compacted. Its id stays in use until the client cancels the watch.
    /// </summary>
    public bool IsCompacted { get; set; }

    /// <summary>Whether events were sent since the last periodic progress response.</summary>
    public bool WasActive { get; set; }

    public bool Wants(bool isDelete) => !(isDelete ? SkipsDeletes : SkipsPuts);
}
