namespace Quorate.Mvcc.Watching;

/// <summary>Where a watcher gets its next events from.</summary>
internal enum WatcherState : byte
{
    /// <summary>The watcher lags behind, and waits until <c>CatchUp</c> reads its events from the store.</summary>
    Lagging,

    /// <summary>A step of <c>CatchUp</c> is reading the watcher's events from the store at this moment.</summary>
    Reading,

    /// <summary>The watcher is up to date, and receives changes from its feed as they happen.</summary>
    Synced,

    /// <summary>
    /// The watcher gets no more events: it was cancelled, or its stream was closed or has failed. If a compaction has cancelled
    /// it, its id stays in use until the client cancels it too.
    /// </summary>
    Ended,
}
