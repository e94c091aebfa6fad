using Quorate.Client.Leasing;

namespace Quorate.Testing;

/// <summary>
/// A clock that runs like the clock of the system and can be advanced. Timers that become due fire immediately.
/// </summary>
internal sealed class AdvanceableClock : TimeProvider, IJumpingClock
{
    private readonly Lock _lock = new();
    private readonly HashSet<Timer> _timers = [];
    private readonly HashSet<Holder> _holders = [];
    private long _offset;

    public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + TimeSpan.FromTicks(Volatile.Read(ref _offset));

    /// <summary>Timestamps have the same unit as <see cref="TimeSpan.Ticks"/>.</summary>
    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => System.GetElapsedTime(0).Ticks + Volatile.Read(ref _offset);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new Timer(this, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    public void Advance(TimeSpan time)
    {
        Timer[] timers;
        lock (_lock)
        {
            _offset += time.Ticks;
            timers = [.. _timers];
        }

        Array.ForEach(timers, timer => timer.Shift());
    }

    public IDisposable Hold()
    {
        var holder = new Holder(_holders);
        lock (_holders)
        {
            _holders.Add(holder);
        }

        return holder;
    }

    /// <summary>Runs an action, during which nobody can begin to hold the clock. Returns false instead if it is held.</summary>
    public bool TryRunUnheld(Action action)
    {
        lock (_holders)
        {
            if (_holders.Count > 0)
            {
                return false;
            }

            action();
            return true;
        }
    }

    private sealed class Holder(HashSet<Holder> holders) : IDisposable
    {
        public void Dispose()
        {
            lock (holders)
            {
                holders.Remove(this);
            }
        }
    }

    private sealed class Timer : ITimer
    {
        private readonly AdvanceableClock _time;
        private readonly ITimer _inner;
        private long _due;
        private TimeSpan _period;

        public Timer(AdvanceableClock time, TimerCallback callback, object? state)
        {
            _time = time;
            _inner = System.CreateTimer(_ =>
            {
                lock (time._lock)
                {
                    _due = _period > TimeSpan.Zero ? time.GetTimestamp() + _period.Ticks : long.MaxValue;
                }

                callback(state);
            }, null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (_time._lock)
            {
                bool isOn = dueTime != Timeout.InfiniteTimeSpan;
                (_due, _period) = (isOn ? _time.GetTimestamp() + dueTime.Ticks : long.MaxValue, period);
                if (isOn)
                {
                    _time._timers.Add(this);
                }
                else
                {
                    _time._timers.Remove(this);
                }

                return _inner.Change(dueTime, period);
            }
        }

        /// <summary>
        /// Reschedules the real timer after the clock was advanced, so that it fires at its due time on that clock.
        /// </summary>
        public void Shift()
        {
            lock (_time._lock)
            {
                if (_due != long.MaxValue)
                {
                    _inner.Change(TimeSpan.FromTicks(Math.Max(0, _due - _time.GetTimestamp())), _period);
                }
            }
        }

        public void Dispose()
        {
            lock (_time._lock)
            {
                _time._timers.Remove(this);
            }

            _inner.Dispose();
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }
    }
}
