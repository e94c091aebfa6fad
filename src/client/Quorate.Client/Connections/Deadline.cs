namespace Quorate.Client.Connections;

/// <summary>
/// The time by which a call must end, including all its retries. It is measured with a monotonic clock, so setting the system's
/// time does not move it.
/// </summary>
/// <param name="limit">The time from now; null for no limit.</param>
internal readonly struct Deadline(EtcdClientOptions options, TimeSpan? limit)
{
    private readonly long _start = options.NetworkTime.GetTimestamp();

    public TimeSpan? Limit => limit;

    /// <summary>The remaining time; null without a limit.</summary>
    public TimeSpan? Left => limit - options.NetworkTime.GetElapsedTime(_start);

    public bool HasPassed => Left <= TimeSpan.Zero;

    /// <summary>
    /// The pause before a retry. It is a quarter of the time that the call has taken so far, kept between 50 and 500 ms, and is
    /// cut short at the deadline.
    /// </summary>
    public TimeSpan RetryPause => TimeSpan.FromMilliseconds(Math.Min(
        Math.Clamp(options.NetworkTime.GetElapsedTime(_start).TotalMilliseconds / 4, 50, 500),
        Math.Max(1, Math.Ceiling(Left?.TotalMilliseconds ?? double.MaxValue))));

    /// <summary>The deadline as gRPC takes it, for an attempt that starts now.</summary>
    public DateTime? ToUtc() => Left is { } left ? options.UtcNow + left : null;
}
