namespace Quorate.Backup.Tests.Backups;

/// <summary>The system clock plus an offset that a test can change. Timers run in real time.</summary>
internal sealed class SettableClock : TimeProvider
{
    private readonly Lock _lock = new();
    private TimeSpan _wall;
    private TimeSpan _steady;

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    /// <summary>Sets the wall clock forward or back. The monotonic clock does not change.</summary>
    public void Jump(TimeSpan distance) => Add(distance, TimeSpan.Zero);

    public void Pass(TimeSpan time) => Add(time, time);

    public override DateTimeOffset GetUtcNow()
    {
        lock (_lock)
        {
            return base.GetUtcNow() + _wall;
        }
    }

    public override long GetTimestamp()
    {
        lock (_lock)
        {
            return (System.GetElapsedTime(0) + _steady).Ticks;
        }
    }

    private void Add(TimeSpan wall, TimeSpan steady)
    {
        lock (_lock)
        {
            (_wall, _steady) = (_wall + wall, _steady + steady);
        }
    }
}
