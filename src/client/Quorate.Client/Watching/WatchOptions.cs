namespace Quorate.Client;

/// <summary>Options for a watch.</summary>
public sealed record WatchOptions
{
    /// <summary>The first revision whose changes are returned; 0 to begin with the next change.</summary>
    public long StartRevision { get; init; }

    /// <summary>Whether events include the pair before the change, if it is not compacted.</summary>
    public bool WithPrevious { get; init; }

    /// <summary>
    /// Whether the watch also returns batches without events. They report the revision that the watch has reached while none of
    /// its keys change.
    /// </summary>
    public bool WithProgress { get; init; }

    /// <summary>Whether to omit puts.</summary>
    public bool DeletesOnly { get; init; }

    /// <summary>Whether to omit deletions.</summary>
    public bool PutsOnly { get; init; }
}
