namespace Quorate.Replication.Queues;

/// <summary>
/// Reads that wait until an index is applied. It is thread-safe. One lock guards both the queue and the applied index, so a read
/// either finds its index applied already, or is in the queue when the applier reaches that index.
/// </summary>
internal sealed class AppliedIndexWaiters(CompletionRunner completions)
{
    private readonly Lock _lock = new();
    private readonly PriorityQueue<PendingRead, ulong> _waiting = new();
    private ulong _applied;

    public ulong Applied => Volatile.Read(ref _applied);

    public void Add(ulong index, IReadOnlyList<PendingRead> reads)
    {
        List<PendingCall> finished = [];
        lock (_lock)
        {
            foreach (PendingRead read in reads)
            {
                if (index > _applied)
                {
                    _waiting.Enqueue(read, index);
                }
                else if (read.TryFinish(null, null))
                {
                    finished.Add(read);
                }
            }
        }

        completions.Release(finished);
    }

    /// <summary>
    /// Records that the log is applied up to an index, and completes the reads that waited for it. Only the applier calls it.
    /// </summary>
    public void SetApplied(ulong index)
    {
        List<PendingCall> finished = [];
        lock (_lock)
        {
            Volatile.Write(ref _applied, index);
            while (_waiting.TryPeek(out PendingRead? read, out ulong wanted) && wanted <= index)
            {
                _waiting.Dequeue();
                if (read.TryFinish(null, null))
                {
                    finished.Add(read);
                }
            }
        }

        completions.Release(finished);
    }

    /// <summary>
    /// Ends each read for which <paramref name="errorOf"/> returns an error, and adds it to <paramref name="finished"/>. The
    /// caller must release the calls in that list.
    /// </summary>
    public void Expire(Func<PendingRead, Exception?> errorOf, List<PendingCall> finished)
    {
        lock (_lock)
        {
            foreach ((PendingRead read, _) in _waiting.UnorderedItems)
            {
                if (!read.IsFinished && errorOf(read) is { } error && read.TryFinish(null, error))
                {
                    finished.Add(read);
                }
            }
        }
    }
}
