namespace Quorate.Server.Api.Rpc;

/// <summary>
/// A queue for calls that may take long. If they went straight to the thread pool, all other work of the process would wait
/// behind them. So only a few pool threads run them, and each returns to the pool after every call.
/// </summary>
internal static class CallQueue
{
    private static readonly Lock s_gate = new();
    private static readonly Queue<Action> s_calls = [];
    private static readonly int s_maxWorkers = Math.Max(4, 2 * Environment.ProcessorCount);
    private static int s_workers;

    /// <summary>Runs a call as soon as a thread is available.</summary>
    public static void Add(Action call)
    {
        lock (s_gate)
        {
            s_calls.Enqueue(call);
            if (s_workers == s_maxWorkers)
            {
                return;
            }

            s_workers++;
        }

        ThreadPool.UnsafeQueueUserWorkItem(_ => Work(), null);
    }

    /// <summary>Completes when a thread is available. The code after the await runs on that thread.</summary>
    public static Task EnterAsync()
    {
        // Without RunContinuationsAsynchronously, the awaiting code runs directly on the thread that completes the task.
        var turn = new TaskCompletionSource();
        Add(turn.SetResult);
        return turn.Task;
    }

    private static void Work()
    {
        Action call;
        lock (s_gate)
        {
            if (!s_calls.TryDequeue(out call!))
            {
                s_workers--;
                return;
            }
        }

        try
        {
            call();
        }
        finally
        {
            // Queue the next call behind the other work of the pool.
            ThreadPool.UnsafeQueueUserWorkItem(_ => Work(), null);
        }
    }
}
