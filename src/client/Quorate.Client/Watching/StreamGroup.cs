namespace Quorate.Client.Watching;

/// <summary>
/// The watches that may share a stream. A watch is normally either settled or catching up. It begins to catch up when its reader
/// falls behind, and settles again once the member reports progress and the reader has taken everything.
/// </summary>
internal sealed class StreamGroup
{
    /// <summary>The watches that are up to date.</summary>
    public static StreamGroup Settled { get; } = new();

    /// <summary>The watches that start at a given revision or have fallen behind, and so may have old events to fetch.</summary>
    public static StreamGroup CatchingUp { get; } = new();

    /// <summary>
    /// Whether the group's watch never settles. That is for a cache which has had an oversized message, because its next one
    /// would interrupt the other caches again.
    /// </summary>
    public bool IsPermanent { get; private init; }

    public bool IsIsolated => this != Settled && this != CatchingUp;

    /// <summary>
    /// Returns a new group for watches that could make a whole stream fail: those at etcd's proxy, and those that may have got a
    /// message above the size limit.
    /// </summary>
    public static StreamGroup Isolated(bool isPermanent = false) => new() { IsPermanent = isPermanent };
}
