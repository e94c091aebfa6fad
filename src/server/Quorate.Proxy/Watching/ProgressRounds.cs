using Quorate.Diagnostics.Supervision;

namespace Quorate.Proxy.Watching;

/// <summary>
/// Decides when the shared watches request progress, which keeps an idle one from resuming in compacted history after its member
/// has failed. They take turns, so that idle ranges cost the same however many there are, but only while it is certain that no
/// compaction has overtaken one of them. In doubt, all ask. It is thread-safe.
/// </summary>
/// <param name="canAllResume">Returns true only if no shared watch would now resume in compacted history.</param>
internal sealed class ProgressRounds(Func<CancellationToken, Task<bool>> canAllResume)
{
    public const int TurnsPerRound = 200;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(4);

    private readonly Lock _lock = new();
    private readonly LinkedList<TaskCompletionSource> _waiting = new();

    public int Waiting
    {
        get
        {
            lock (_lock)
            {
                return _waiting.Count;
            }
        }
    }

    public async Task AwaitTurnAsync(CancellationToken cancellation)
    {
        LinkedListNode<TaskCompletionSource> place;
        lock (_lock)
        {
            place = _waiting.AddLast(new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        }

        await place.Value.Task.WaitAsync(cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_lock)
        {
            _waiting.Remove(place);
        }
    }

    public async Task RunAsync(CancellationToken stop)
    {
        while (true)
        {
            await Task.Delay(TimeProvider.System.Coalesce(s_interval), stop).ConfigureAwait(false);
            await RunRoundAsync(stop).ConfigureAwait(false);
        }
    }

    /// <summary>Gives a turn to the watches that have waited longest, or to all.</summary>
    public async Task RunRoundAsync(CancellationToken cancellation)
    {
        bool allAreDue = Waiting <= TurnsPerRound || !await canAllResume(cancellation).ConfigureAwait(false);
        lock (_lock)
        {
            foreach (TaskCompletionSource turn in allAreDue ? _waiting : _waiting.Take(TurnsPerRound))
            {
                turn.TrySetResult();
            }
        }
    }
}
