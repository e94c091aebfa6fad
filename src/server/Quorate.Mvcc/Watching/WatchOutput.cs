namespace Quorate.Mvcc.Watching;

/// <summary>A response on a watch stream (spec 02 §7).</summary>
internal sealed record WatchOutput
{
    /// <summary>The id of the watch; -1 if a watch was refused, and in the answer to a progress request.</summary>
    public required long WatchId { get; init; }

    /// <summary>The revision for the response header; 0 if the watch was cancelled because its revision is compacted.</summary>
    public long Revision { get; init; }

    public bool Created { get; init; }

    public bool Canceled { get; init; }

    public string CancelReason { get; init; } = "";

    public long CompactRevision { get; init; }

    public IReadOnlyList<WatchEvent> Events { get; init; } = [];

    /// <summary>Whether the client wants the previous key-value pairs.</summary>
    public bool WithPrevious { get; init; }

    /// <summary>Whether the client accepts a large response in several fragments.</summary>
    public bool MayFragment { get; init; }

    /// <summary>
    /// Whether the events are those of one revision, for a watcher that was up to date. Their previous values may then still be
    /// read shortly after a compaction has removed them.
    /// </summary>
    internal bool IsLive { get; init; }

    /// <summary>Further fields of the response, already encoded.</summary>
    internal byte[] Appendix { get; init; } = [];

    internal static WatchOutput Of(Watcher watcher, long revision, IReadOnlyList<WatchEvent> events) => new()
    {
        WatchId = watcher.Id,
        Revision = revision,
        Events = events,
        IsLive = watcher.State == WatcherState.Synced,
        WithPrevious = watcher.WithPrevious,
        MayFragment = watcher.MayFragment,
    };
}
