namespace Quorate.Client.Watching;

/// <summary>A set of watches that may share a stream. Watches that would hinder each other are in different lanes.</summary>
internal sealed class WatchLane
{
    public static WatchLane Watches { get; } = new();

    /// <summary>Caches request progress often, and each request makes the member check all watches of the stream.</summary>
    public static WatchLane Caches { get; } = new();

    /// <summary>The release of a lock should not queue behind large events.</summary>
    public static WatchLane Locks { get; } = new();

    /// <summary>A watch that waits for a future revision stops the progress reports of its stream (spec 02 §7.5).</summary>
    public static WatchLane Future { get; } = new();

    /// <summary>The lane has a single watch, so its stream can wait for a slow reader.</summary>
    public bool IsPrivate { get; private init; }

    public static WatchLane CreatePrivate() => new() { IsPrivate = true };
}
