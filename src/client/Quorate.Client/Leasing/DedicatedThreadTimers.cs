namespace Quorate.Client.Leasing;

/// <summary>
/// The system's clock, with one-shot timers that do not use the thread pool. An overloaded application can block the pool for
/// minutes, and the loss of a lease must be signalled on time even then. One dedicated thread waits for all timers. Before it
/// runs a callback, it wakes or starts another thread to do the waiting, so a slow callback delays no other timer.
/// </summary>
internal sealed class DedicatedThreadTimers : TimeProvider
{
    private static readonly TimeSpan s_idleLifetime = TimeSpan.FromSeconds(20);

    /// <summary>
    /// The pending timers, ordered by their due times. Locking this set also guards <c>_freeThreads</c> and <c>_nextLook</c>.
    /// </summary>
    private readonly SortedSet<Timer> _timers =
        new(Comparer<Timer>.Create((one, other) => (one.Due, one.Number).CompareTo((other.Due, other.Number))));

    private long _lastNumber;
    private int _freeThreads;

    /// <summary>
    /// The time by which an idle thread will check the timers again; <c>MaxValue</c> if no check is planned. A timer that is due
    /// later need not wake a thread.
    /// </summary>
    private TimeSpan _nextLook = TimeSpan.MaxValue;

    public static DedicatedThreadTimers Shared { get; } = new();

    private TimeSpan Now => GetElapsedTime(0);

    /// <param name="callback">It must not throw, because nothing on the timer's thread catches exceptions.</param>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new Timer(this, Interlocked.Increment(ref _lastNumber), callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    private void Set(Timer timer, TimeSpan dueTime)
    {
        lock (_timers)
        {
            _timers.Remove(timer);
            if (dueTime != Timeout.InfiniteTimeSpan)
            {
                timer.Due = Now + dueTime;
                _timers.Add(timer);
                CallThread();
            }
        }
    }

    /// <summary>
    /// Makes sure that an idle thread checks the earliest timer when it is due, by waking or starting one if necessary.
    /// </summary>
    private void CallThread()
    {
        if (_timers.Min is not { } first || first.Due >= _nextLook)
        {
            return;
        }

        _nextLook = first.Due;
        if (_freeThreads > 0)
        {
            Monitor.Pulse(_timers);
            return;
        }

        _freeThreads++;
        try
        {
            new Thread(Run) { IsBackground = true, Name = "Quorate leases" }.UnsafeStart();
        }
        catch (Exception error) when (error is OutOfMemoryException or ThreadStartException)
        {
            // The process cannot start another thread. Fall back to the thread pool, because a late signal is better than none.
            _ = Task.Run(Run);
        }
    }

    private void Run()
    {
        while (Take() is { } timer)
        {
            timer.Fire();
            lock (_timers)
            {
                _freeThreads++;
            }
        }
    }

    /// <summary>Waits for a timer that is due. Returns null if this thread is no longer needed.</summary>
    private Timer? Take()
    {
        lock (_timers)
        {
            TimeSpan since = Now;
            while (!(_timers.Min?.Due <= Now) && (Now - since < s_idleLifetime || (_timers.Count > 0 && _freeThreads == 1)))
            {
                TimeSpan now = Now;
                _nextLook = _timers.Min?.Due is { } due && due < now + s_idleLifetime ? due : now + s_idleLifetime;
                Monitor.Wait(_timers, Math.Max(0, (int)Math.Ceiling((_nextLook - now).TotalMilliseconds)));
            }

            _freeThreads--;
            Timer? timer = _timers.Min is { } first && first.Due <= Now && _timers.Remove(first) ? first : null;
            _nextLook = TimeSpan.MaxValue;
            CallThread();
            return timer;
        }
    }

    private sealed class Timer(DedicatedThreadTimers time, long number, TimerCallback callback, object? state) : ITimer
    {
        public long Number => number;

        public TimeSpan Due { get; set; }

        public void Fire() => callback(state);

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            ArgumentOutOfRangeException.ThrowIfNotEqual(period, Timeout.InfiniteTimeSpan);
            time.Set(this, dueTime);
            return true;
        }

        public void Dispose() => time.Set(this, Timeout.InfiniteTimeSpan);

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }
    }
}
