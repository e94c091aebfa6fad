using Quorate.Fairness;

namespace Quorate.Replication.Queues;

/// <summary>
/// One loop of a member: the member loop, the log writer, the applier or the committer. It runs on a thread of its own, which
/// sleeps until another thread wakes it or its timed work is due. If its pending work is short, the thread that would wake it
/// runs that work instead, because waking a thread takes longer. In the simulator there are no threads, and the caller runs the
/// loops step by step.
/// </summary>
/// <remarks>
/// <c>_signal</c> is set after work was queued, and cleared, with a full fence, before the queues are read. So new work is either
/// read in the current step, or its signal is found before the loop sleeps. <c>_gate</c> guards the fields that say whether the
/// loop sleeps and which thread runs it, and so ensures that only one thread runs <see cref="Work"/> at a time.
/// </remarks>
internal abstract class Worker
{
    /// <summary>
    /// A tolerance in milliseconds. A step that ran on another thread may make timed work due earlier than the loop's own thread
    /// planned to wake. That thread is woken only if the difference exceeds this, because timers are no more accurate.
    /// </summary>
    private const long Slack = 2;

    private readonly object _gate = new();
    private readonly Action _runOnCaller;
    private Thread? _thread;

    /// <summary>The thread that runs the work while the loop's own thread sleeps; null if there is none.</summary>
    private Thread? _callerThread;

    /// <summary>
    /// When the present step began, in milliseconds of <see cref="Environment.TickCount64"/>; 0 while the loop sleeps.
    /// </summary>
    private long _stepBegan;

    /// <summary>
    /// The predicate that was passed to <c>StepIfDue</c>, which says whether the loop may continue; null outside that
    /// call.
    /// </summary>
    private Predicate<string>? _mayRun;

    private long _steps;
    private int _signal;
    private long _sleepsUntil;
    private bool _isSleeping;
    private bool _stops;

    protected Worker(string name)
    {
        Name = name;
        _runOnCaller = RunOnCaller;
    }

    /// <summary>Called with the exception that ended the loop.</summary>
    public Action<Worker, Exception>? Failed { get; set; }

    public string Name { get; }

    /// <summary>How long the present step has lasted; zero while the loop sleeps. Any thread may read it.</summary>
    public TimeSpan StepDuration => Volatile.Read(ref _stepBegan) is var began && began != 0
        ? TimeSpan.FromMilliseconds(Environment.TickCount64 - began) : TimeSpan.Zero;

    /// <summary>The number of the present step; 0 while the loop sleeps. Any thread may read it.</summary>
    public long StepNumber => Volatile.Read(ref _stepBegan) != 0 ? Volatile.Read(ref _steps) : 0;

    /// <summary>The time until timed work is due; infinite if there is none.</summary>
    protected virtual TimeSpan DueIn => Timeout.InfiniteTimeSpan;

    public bool IsDue => Volatile.Read(ref _signal) != 0 || DueIn is { } due && due != Timeout.InfiniteTimeSpan
        && due <= TimeSpan.Zero;

    /// <summary>The time until timed work is due, for a caller that runs the loop step by step.</summary>
    public TimeSpan TimeUntilDue => DueIn;

    /// <summary>Whether the pending work is so short that any thread may run it. Work that waits for a disk never is.</summary>
    protected virtual bool IsShort => false;

    public void StartThread()
    {
        _thread = new Thread(Run) { Name = Name, IsBackground = true };
        _thread.Start();
    }

    /// <summary>Signals that there is work. This is cheap while the loop is awake.</summary>
    public void Wake()
    {
        if (_thread is not null && IsShort)
        {
            DeferredActionBatch.Do(_runOnCaller);
        }
        else if (Interlocked.Exchange(ref _signal, 1) == 0)
        {
            lock (_gate)
            {
                if (_isSleeping && _callerThread is null)
                {
                    Monitor.Pulse(_gate);
                }
            }
        }
    }

    /// <summary>
    /// Runs the pending work on the calling thread if the loop sleeps and the work is short. For longer work, it wakes the loop's
    /// own thread.
    /// </summary>
    private void RunOnCaller()
    {
        if (Interlocked.Exchange(ref _signal, 1) != 0)
        {
            return;
        }

        lock (_gate)
        {
            if (!_isSleeping || _callerThread is not null || _stops)
            {
                // The loop is awake, and checks the signal before it sleeps.
                return;
            }

            if (!IsShort)
            {
                Monitor.Pulse(_gate);
                return;
            }

            _callerThread = Thread.CurrentThread;
        }

        DeferredActionBatch.Begin();
        try
        {
            WorkOnCaller();
        }
        finally
        {
            DeferredActionBatch.End();
        }
    }

    private void WorkOnCaller()
    {
        Exception? failure = null;
        try
        {
            Volatile.Write(ref _signal, 0);
            Interlocked.MemoryBarrier();
            BeginStep();
            Work();
        }
        catch (Exception error)
        {
            failure = error;
        }

        Volatile.Write(ref _stepBegan, 0);

        lock (_gate)
        {
            _callerThread = null;
            _stops |= failure is not null;
            if (Volatile.Read(ref _signal) != 0 || _stops || WakeTime() < _sleepsUntil - Slack)
            {
                Monitor.Pulse(_gate);
            }
        }

        if (failure is not null)
        {
            Failed?.Invoke(this, failure);
        }
    }

    /// <summary>
    /// Runs the pending work of a loop without a thread. Returns false if there was none, or if the loop is stopped or held back.
    /// </summary>
    /// <param name="mayRun">
    /// Gets the name of the loop if there is work, and returns false to hold the loop back. If it is null, the loop is never held
    /// back.
    /// </param>
    public bool StepIfDue(Predicate<string>? mayRun = null)
    {
        if (_stops || !IsDue || mayRun?.Invoke(Name) == false)
        {
            return false;
        }

        Volatile.Write(ref _signal, 0);
        _mayRun = mayRun;
        BeginStep();
        try
        {
            Work();
        }
        catch (Exception error)
        {
            _stops = true;
            Failed?.Invoke(this, error);
        }

        _mayRun = null;
        Volatile.Write(ref _stepBegan, 0);
        return true;
    }

    /// <summary>Ends the loop after its current step, and waits for that unless it is called on the loop itself.</summary>
    public void Stop()
    {
        lock (_gate)
        {
            _stops = true;
            Monitor.PulseAll(_gate);
        }

        if (_thread is { } thread && thread != Thread.CurrentThread && _callerThread != Thread.CurrentThread)
        {
            thread.Join();
        }
    }

    /// <summary>
    /// Marks the beginning of a step, to distinguish a stalled loop from a busy one. <see cref="Work"/> calls it wherever it
    /// has made progress.
    /// </summary>
    protected void BeginStep()
    {
        Volatile.Write(ref _steps, _steps + 1);
        Volatile.Write(ref _stepBegan, Environment.TickCount64);
    }

    /// <summary>
    /// Whether the simulator interrupts the loop between two items of its work, as a scheduler would. If so, this sets the
    /// signal, so that a later step does the remaining work.
    /// </summary>
    protected bool IsHeldBack()
    {
        if (_mayRun?.Invoke(Name) != false)
        {
            return false;
        }

        Volatile.Write(ref _signal, 1);
        return true;
    }

    /// <summary>Handles all queued and due work.</summary>
    protected abstract void Work();

    /// <summary>Replaces a negative time by zero, because -1 ms means infinite.</summary>
    protected static TimeSpan Left(TimeSpan left) => left < TimeSpan.Zero ? TimeSpan.Zero : left;

    private void Run()
    {
        try
        {
            while (!Volatile.Read(ref _stops))
            {
                Volatile.Write(ref _signal, 0);
                Interlocked.MemoryBarrier();
                DeferredActionBatch.Begin();
                BeginStep();
                Work();
                DeferredActionBatch.End();
                Volatile.Write(ref _stepBegan, 0);
                Sleep();
            }
        }
        catch (Exception error)
        {
            Failed?.Invoke(this, error);
        }
    }

    private void Sleep()
    {
        if (Volatile.Read(ref _signal) != 0)
        {
            return;
        }

        lock (_gate)
        {
            _isSleeping = true;
            while (_callerThread is not null || (Volatile.Read(ref _signal) == 0 && !_stops))
            {
                _sleepsUntil = _callerThread is null ? WakeTime() : long.MaxValue;
                long left = _sleepsUntil - Environment.TickCount64;
                if (left <= 0)
                {
                    break;
                }

                Monitor.Wait(_gate, _sleepsUntil == long.MaxValue ? Timeout.Infinite : (int)Math.Min(left, int.MaxValue));
            }

            _isSleeping = false;
        }
    }

    /// <summary>
    /// Returns when timed work is due, in milliseconds of <see cref="Environment.TickCount64"/>; <c>long.MaxValue</c> if
    /// there is none.
    /// </summary>
    private long WakeTime()
    {
        // Round up, or the loop would spin through the last fraction of a millisecond.
        TimeSpan due = DueIn;
        return due == Timeout.InfiniteTimeSpan ? long.MaxValue
            : Environment.TickCount64 + Math.Max((long)Math.Ceiling(due.TotalMilliseconds), 0);
    }
}
