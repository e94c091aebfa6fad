using Quorate.Replication.Context;

namespace Quorate.Replication.Upkeep.Stalls;

/// <summary>
/// Measures how long a part of the member has had work without making progress. It counts ticks of the member loop. Missed ticks
/// are not made up for, so time in which the process is paused or gets no CPU does not count. Any thread may read it.
/// </summary>
/// <param name="position">
/// Returns a number that changes whenever the part makes progress, such as the applied index. It must be thread-safe, and must
/// not block.
/// </param>
internal sealed class StallTimer(MemberContext local, Func<long> position)
{
    private readonly Lock _gate = new();
    private long _position;
    private long _ticks;
    private long _began = local.Options.Time.GetTimestamp();

    public void Tick(bool hasWork)
    {
        lock (_gate)
        {
            long now = position();
            _ticks = hasWork && now == _position ? _ticks + 1 : 0;
            _position = now;
            _began = _ticks == 0 ? local.Options.Time.GetTimestamp() : _began;
        }
    }

    /// <summary>
    /// Returns how long the part has had work without progress, if the ticks counted in that time, at one heartbeat interval
    /// each, add up to <paramref name="limit"/> or more. Returns null if they do not, or if the part has just made progress.
    /// </summary>
    public TimeSpan? Beyond(TimeSpan limit)
    {
        lock (_gate)
        {
            return _ticks * local.Options.HeartbeatInterval >= limit && position() == _position
                ? local.Options.Time.GetElapsedTime(_began) : null;
        }
    }
}
