using System.Runtime.CompilerServices;

namespace Quorate.Http.Http2;

/// <summary>
/// A queue for calls that may take long, such as lists that wait for the disk. A few threads of its own run them. On the thread
/// pool, which also serves the sockets of clients and peers, all other work of the process would wait behind them.
/// </summary>
internal static class CallQueue
{
    private static readonly object s_gate = new();
    private static readonly Queue<Action> s_calls = [];
    private static readonly int s_maxWorkers = Math.Max(4, 2 * Environment.ProcessorCount);
    private static readonly TimeSpan s_idleLimit = TimeSpan.FromSeconds(20);
    private static int s_workers;
    private static int s_idle;

    /// <summary>Runs a call as soon as a thread is available.</summary>
    public static void Add(Action call)
    {
        lock (s_gate)
        {
            s_calls.Enqueue(call);
            Monitor.Pulse(s_gate);
            if (s_calls.Count <= s_idle || s_workers == s_maxWorkers)
            {
                return;
            }

            s_workers++;
        }

        new Thread(Work) { Name = "call", IsBackground = true }.UnsafeStart();
    }

    /// <summary>The code after an await of the result runs on one of the queue's threads.</summary>
    public static Turn EnterAsync() => default;

    private static void Work()
    {
        // As on the thread pool, a call must not see the async-local values of the one before it.
        ExecutionContext clean = ExecutionContext.Capture()!;
        while (RunNext(clean))
        {
        }
    }

    /// <summary>Waits for a call and runs it. Returns false if none has come for so long that the thread should end.</summary>
    private static bool RunNext(ExecutionContext context)
    {
        Action? call;
        lock (s_gate)
        {
            s_idle++;
            while (s_calls.Count == 0 && Monitor.Wait(s_gate, s_idleLimit))
            {
            }

            s_idle--;
            if (!s_calls.TryDequeue(out call))
            {
                s_workers--;
                return false;
            }
        }

        ExecutionContext.Run(context, state => ((Action)state!)(), call);
        return true;
    }

    /// <summary>Unlike a task, it is never complete before it is awaited, which would leave the caller on its thread.</summary>
    public readonly struct Turn : INotifyCompletion
    {
        public bool IsCompleted => false;

        public Turn GetAwaiter() => this;

        public void OnCompleted(Action continuation) => Add(continuation);

        public void GetResult()
        {
        }
    }
}
