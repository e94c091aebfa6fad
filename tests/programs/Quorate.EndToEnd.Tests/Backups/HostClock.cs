using Microsoft.Extensions.Time.Testing;

namespace Quorate.EndToEnd.Tests.Backups;

/// <summary>
/// The fake clock of the host that runs the backup. Time passes only when the test advances it. The test can also set the
/// wall-clock time forward or back.
/// </summary>
internal sealed class HostClock : TimeProvider
{
    private static readonly DateTimeOffset s_start = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly FakeTimeProvider _true = new(s_start);
    private long _offset;
    private long _lastDue;

    /// <summary>
    /// The true simulated time in Unix milliseconds. Setting the host's clock forward or back does not change it.
    /// </summary>
    public long Now => _true.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>How many milliseconds the host's clock is ahead of the true time.</summary>
    public long Offset
    {
        get => Volatile.Read(ref _offset);
        set => Volatile.Write(ref _offset, value);
    }

    /// <summary>Whether the most recently created timer is still pending.</summary>
    public bool HasTimer => Volatile.Read(ref _lastDue) > Now;

    public override long TimestampFrequency => _true.TimestampFrequency;

    public static string Text(long time) => $"{(time - s_start.ToUnixTimeMilliseconds()) / 1e3} s";

    public void Advance(long milliseconds) => _true.Advance(TimeSpan.FromMilliseconds(milliseconds));

    public override DateTimeOffset GetUtcNow() => DateTimeOffset.FromUnixTimeMilliseconds(Now + Offset);

    public override long GetTimestamp() => _true.GetTimestamp();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        ITimer timer = _true.CreateTimer(callback, state, dueTime, period);
        Volatile.Write(ref _lastDue, Now + (long)dueTime.TotalMilliseconds);
        return timer;
    }
}
