namespace Quorate.Client.Watching;

/// <summary>A set of watches that may share a stream. Watches that would hinder each other are in different lanes.</summary>
/// <param name="Identity">Tells the lane from others.</param>
internal sealed record WatchLane(object Identity)
{
    public static WatchLane Watches { get; } = Create();

    /// <summary>A watch with a start revision may have much history to send.</summary>
    public static WatchLane Replays { get; } = Create();

    /// <summary>Caches request progress often, and each request makes the member check all watches of the stream.</summary>
    public static WatchLane Caches { get; } = Create();

    /// <summary>The release of a lock should not queue behind large events.</summary>
    public static WatchLane Locks { get; } = Create();

    /// <summary>The lane has a single watch, so its stream can wait for a slow reader.</summary>
    public bool IsPrivate { get; private init; }

    public static WatchLane Create() => new(new object());

    public static WatchLane CreatePrivate() => Create() with { IsPrivate = true };

    public static WatchLane Of(WatchOptions options) => options.StartRevision > 0 ? Replays : Watches;

    /// <summary>A watch that waits for a future revision stops the progress reports of its stream (spec 02 §7.5).</summary>
    public static WatchLane Awaiting(long revision) => new(revision);
}
