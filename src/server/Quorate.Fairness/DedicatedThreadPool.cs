namespace Quorate.Fairness;

/// <summary>
/// Threads for one kind of work that must stay off .NET's shared thread pool. They are reused, so the work continues while the
/// system refuses new threads, as at a container's pids limit. It is thread-safe.
/// </summary>
/// <param name="most">The maximum number of threads.</param>
/// <param name="kept">The number of threads that are kept even when idle. Further threads end after a while without work.</param>
internal sealed class DedicatedThreadPool(string name, int most, int kept)
{
    private static readonly TimeSpan s_idleLimit = TimeSpan.FromSeconds(20);

    private readonly object _gate = new();
    private readonly Queue<Item> _waiting = new();
    private int _threads;
    private int _busy;

    /// <summary>Starts a thread. Tests replace it to imitate a shortage.</summary>
    public Action<Thread> StartThread { get; init; } = thread => thread.UnsafeStart();

    /// <summary>Starts the first thread now, so that later work can run even if the system refuses new threads by then.</summary>
    public void Prepare() => Post(static () => { });

    /// <summary>Runs work that never throws on the next free thread.</summary>
    /// <exception cref="IOException">This pool has no thread, and cannot start one.</exception>
    public void Post(Action work) => Add(new Item(work, Complete: null), mayWait: true);

    /// <summary>Runs work on the next free thread. The task never continues on that thread.</summary>
    /// <param name="mayWait">
    /// Whether the work may wait for a busy thread if no further one can be started. Pass false if the running work may never
    /// end; this method then throws instead.
    /// </param>
    /// <exception cref="IOException">There is no thread for the work.</exception>
    public Task<T> RunAsync<T>(Func<T> work, bool mayWait = true)
    {
        var done = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        (T? result, Exception? failure) = (default, null);
        Add(new Item(Run, Complete), mayWait);
        return done.Task;

        void Run()
        {
            try
            {
                result = work();
            }
            catch (Exception error)
            {
                failure = error;
            }
        }

        void Complete() => _ = failure is null ? done.TrySetResult(result!) : done.TrySetException(failure);
    }

    private void Add(Item work, bool mayWait)
    {
        lock (_gate)
        {
            bool hasThread = _busy + _waiting.Count < _threads || (_threads < most && TryAddThread());
            if (!hasThread && !(mayWait && _threads > 0))
            {
                throw new IOException($"cannot start the thread {name}: the limit of threads or memory is reached");
            }

            _waiting.Enqueue(work);
            Monitor.Pulse(_gate);
        }
    }

    private bool TryAddThread()
    {
        try
        {
            StartThread(new Thread(Work) { Name = name, IsBackground = true });
            _threads++;
            return true;
        }
        catch (Exception error) when (error is OutOfMemoryException or ThreadStartException)
        {
            return false;
        }
    }

    private void Work()
    {
        // As on the thread pool, work must not see the async-local values of the work before it.
        ExecutionContext clean = ExecutionContext.Capture()!;
        while (RunNext(clean))
        {
        }
    }

    /// <summary>
    /// Waits for the next work item, and runs it. Returns false if the thread should end instead, because it has been idle for
    /// too long and is not one of those that are kept.
    /// </summary>
    private bool RunNext(ExecutionContext context)
    {
        Item work;
        lock (_gate)
        {
            while (!_waiting.TryDequeue(out work))
            {
                if (!Monitor.Wait(_gate, s_idleLimit) && _waiting.Count == 0 && _threads > kept)
                {
                    _threads--;
                    return false;
                }
            }

            _busy++;
        }

        ExecutionContext.Run(context, static run => ((Action)run!)(), work.Run);
        lock (_gate)
        {
            _busy--;
        }

        work.Complete?.Invoke();
        return true;
    }

    /// <param name="Complete">
    /// Completes the caller's task. It runs only after the thread counts as free again, so that work which the caller posts next
    /// can reuse the thread.
    /// </param>
    private readonly record struct Item(Action Run, Action? Complete);
}
