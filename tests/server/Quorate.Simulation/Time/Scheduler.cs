namespace Quorate.Simulation.Time;

/// <summary>
/// Runs events in the order of virtual time. Events with the same time run in the order in which they were scheduled.
/// </summary>
internal sealed class Scheduler
{
    private readonly PriorityQueue<Action, (long Ticks, long Order)> _due = new();
    private readonly int _thread = Environment.CurrentManagedThreadId;
    private string? _otherThreadStack;
    private long _order;

    /// <summary>The virtual time since the start of the run.</summary>
    public TimeSpan Now { get; private set; }

    /// <summary>The number of events that have run.</summary>
    public long Events { get; private set; }

    public void At(TimeSpan time, Action action)
    {
        if (Environment.CurrentManagedThreadId != _thread)
        {
            _otherThreadStack ??= Environment.StackTrace;
            return;
        }

        _due.Enqueue(action, (Math.Max(time.Ticks, Now.Ticks), _order++));
    }

    public void After(TimeSpan delay, Action action) => At(Now + delay, action);

    /// <summary>Runs all events that are due up to a time.</summary>
    public void RunUntil(TimeSpan time)
    {
        while (RunNext(time))
        {
        }
    }

    /// <summary>
    /// Runs the next event that is due by the given time. If no event is due, advances the clock to that time and returns false.
    /// </summary>
    public bool RunNext(TimeSpan time)
    {
        if (!_due.TryPeek(out _, out (long Ticks, long Order) next) || next.Ticks > time.Ticks)
        {
            Now = time > Now ? time : Now;
            return false;
        }

        Action action = _due.Dequeue();
        Now = TimeSpan.FromTicks(next.Ticks);
        Events++;
        action();
        return _otherThreadStack is null ? true : throw new InvalidOperationException(
            $"something runs on a thread of its own, so that no run is like another:\n{_otherThreadStack}");
    }
}
