namespace Quorate.Client.Leasing;

/// <summary>
/// Lets the tasks of one session take turns. For the cluster, a lock belongs to a session, so it would give the same lock to
/// every task of that session. Only the task that has the turn for a lock name may compete for that lock in the cluster. The
/// first task to ask gets the turn. The others wait in the order in which they came.
/// </summary>
internal sealed class LocalLockQueue
{
    private readonly Lock _lock = new();

    /// <summary>
    /// Has an entry for each lock name whose turn is taken. Its value lists the tasks that wait for the turn, and is null until
    /// the first of them comes.
    /// </summary>
    private readonly Dictionary<EtcdBytes, LinkedList<TaskCompletionSource>?> _waiting = [];

    /// <summary>Takes the turn for a lock name without waiting. Returns false if another task has it.</summary>
    public bool TryEnter(EtcdBytes name)
    {
        lock (_lock)
        {
            return _waiting.TryAdd(name, null);
        }
    }

    /// <summary>Waits until the earlier tasks have given up the turn for a lock name, and takes it.</summary>
    public async Task WaitAsync(EtcdBytes name, CancellationToken cancellation)
    {
        var turn = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_lock)
        {
            if (_waiting.TryAdd(name, null))
            {
                return;
            }

            (_waiting[name] ??= []).AddLast(turn);
        }

        using CancellationTokenRegistration registration = cancellation.Register(() => turn.TrySetCanceled(cancellation));
        try
        {
            await turn.Task.ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            lock (_lock)
            {
                _waiting.GetValueOrDefault(name)?.Remove(turn);
            }

            throw;
        }
    }

    /// <summary>Gives the turn to the next waiting task.</summary>
    public void Leave(EtcdBytes name)
    {
        lock (_lock)
        {
            while (_waiting[name] is { First: { } next } others)
            {
                others.RemoveFirst();
                if (next.Value.TrySetResult())
                {
                    return;
                }
            }

            _waiting.Remove(name);
        }
    }
}
