namespace Quorate.Client.Connections;

/// <summary>The end of a call with all its attempts. Steps of the wall clock do not move it.</summary>
/// <param name="limit">The time from now; null for no limit.</param>
internal readonly struct Deadline(EtcdClientOptions options, TimeSpan? limit)
{
    private readonly long _start = options.NetworkTime.GetTimestamp();

    /// <summary>The remaining time; null without a limit.</summary>
    public TimeSpan? Left => limit - options.NetworkTime.GetElapsedTime(_start);

    public bool HasPassed => Left <= TimeSpan.Zero;

    /// <summary>The deadline as gRPC takes it, for an attempt that starts now.</summary>
    public DateTime? ToUtc() => Left is { } left ? options.UtcNow + left : null;
}
