namespace Quorate.Client.Watching;

/// <summary>
/// Only watches with the same purpose share a stream. A cache needs its progress reports at once, which other watches can hold
/// up, and the release of a lock should not queue behind large events.
/// </summary>
internal enum WatchPurpose
{
    Events,
    Cache,
    Lock,

    /// <summary>
    /// Like <see cref="Events"/>, but the watch keeps receiving while its reader is slow, until the client's memory for watches
    /// is full. A mirror often lags, and could not resume once its source is compacted.
    /// </summary>
    Mirror,
}
