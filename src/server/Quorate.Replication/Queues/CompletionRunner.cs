using Quorate.Fairness;

namespace Quorate.Replication.Queues;

/// <summary>
/// Runs the continuations of finished calls. A few short ones run on the calling thread (the member loop or the applier), all
/// others in batches on the thread pool: switching threads for each would cost more than most continuations take.
/// </summary>
internal sealed class CompletionRunner(bool inline)
{
    /// <summary>
    /// The largest number of continuations that one work item of the thread pool runs. Their responses to the same client are
    /// sent in one socket write (see <see cref="DeferredActionBatch"/>), which saves more time than running them on several
    /// threads would.
    /// </summary>
    private const int BatchSize = 128;

    private const int MaxOnCaller = 16;

    private readonly Queue<PendingCall> _inline = new();

    /// <summary>
    /// Runs or schedules the continuations of the finished calls, and clears the list. In a member without threads, they wait for
    /// <c>RunInline</c>.
    /// </summary>
    public void Release(List<PendingCall> finished)
    {
        if (inline)
        {
            finished.ForEach(_inline.Enqueue);
        }
        else if (finished.Count <= MaxOnCaller && finished.All(pending => pending.IsShort))
        {
            Run(finished);
        }
        else
        {
            for (int from = 0; from < finished.Count; from += BatchSize)
            {
                ThreadPool.UnsafeQueueUserWorkItem(
                    new Batch([.. finished.GetRange(from, Math.Min(BatchSize, finished.Count - from))]), preferLocal: false);
            }
        }

        finished.Clear();
    }

    /// <summary>
    /// Runs the queued continuations of a member without threads, as in the simulator. Returns false if there were none.
    /// </summary>
    public bool RunInline()
    {
        bool any = false;
        while (_inline.TryDequeue(out PendingCall? pending))
        {
            pending.Release();
            any = true;
        }

        return any;
    }

    private static void Run(IEnumerable<PendingCall> finished)
    {
        DeferredActionBatch.Begin();
        try
        {
            foreach (PendingCall pending in finished)
            {
                pending.Release();
            }
        }
        finally
        {
            DeferredActionBatch.End();
        }
    }

    private sealed class Batch(PendingCall[] pendings) : IThreadPoolWorkItem
    {
        public void Execute() => Run(pendings);
    }
}
