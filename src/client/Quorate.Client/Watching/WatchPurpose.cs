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
}
