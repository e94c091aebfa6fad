using Quorate.Client.Telemetry;

namespace Quorate.Client.Leasing;

/// <summary>
/// Tells users, through a cancellation token, that a session or a lock has ended. Their callbacks run on other threads, and
/// nothing waits for them. So a callback that throws or blocks cannot delay another signal or keep a lock from being released.
/// </summary>
/// <param name="urgent">Runs the callbacks after a loss; null to use the thread pool, as after a normal end.</param>
/// <param name="checkExpiry">
/// Raises the signal if the lease has expired. It is called whenever the signal is read, so that a late timer cannot make an
/// expired lease look alive.
/// </param>
internal sealed class LeaseEndSignal(ClientLog log, DedicatedThreadTimers? urgent, Action checkExpiry)
{
    private static readonly TimeSpan s_threadStartLimit = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _source = new();
    private HashSet<LeaseEndSignal>? _dependents;
    private LeaseEndSignal? _cause;
    private volatile bool _isLoss;
    private bool _isRaised;

    public CancellationToken Token
    {
        get
        {
            CatchUp();
            return _source.Token;
        }
    }

    /// <summary>
    /// Whether the session or lock was lost, rather than ended by its owner. When this is true, the token is already cancelled.
    /// </summary>
    public bool IsLoss => CatchUp();

    /// <summary>
    /// Creates a signal that is also raised when this one is, as a lock ends with its session. <c>Detach</c> ends that link.
    /// </summary>
    public LeaseEndSignal CreateDependent()
    {
        lock (_lock)
        {
            var dependent = new LeaseEndSignal(log, urgent, checkExpiry) { _cause = this };
            if (_isRaised)
            {
                dependent.Raise(_isLoss);
            }
            else
            {
                (_dependents ??= []).Add(dependent);
            }

            return dependent;
        }
    }

    public void Detach()
    {
        if (_cause is { } cause)
        {
            lock (cause._lock)
            {
                cause._dependents?.Remove(this);
            }
        }
    }

    /// <summary>Cancels the tokens of this signal and its dependents. Returns false if that was done before.</summary>
    public bool Raise(bool isLoss)
    {
        lock (_lock)
        {
            if (_isRaised)
            {
                return false;
            }

            (_isRaised, _isLoss) = (true, isLoss);
            if (isLoss && urgent is not null)
            {
                urgent.CreateTimer(_ => Cancel(), null, TimeSpan.Zero, Timeout.InfiniteTimeSpan);
            }
            else
            {
                _ = CancelAsync();
            }

            foreach (LeaseEndSignal dependent in _dependents ?? Enumerable.Empty<LeaseEndSignal>())
            {
                dependent.Raise(isLoss);
            }

            return true;
        }
    }

    /// <summary>
    /// Checks whether the lease has expired, and returns whether there was a loss. After a loss, another thread cancels the
    /// token. This method waits briefly for that, so that a caller who sees the loss also sees a cancelled token.
    /// </summary>
    private bool CatchUp()
    {
        checkExpiry();
        bool isLoss = _isLoss;
        if (isLoss && !SpinWait.SpinUntil(() => _source.IsCancellationRequested, s_threadStartLimit))
        {
            _ = CancelAsync();
        }

        return isLoss;
    }

    private void Cancel()
    {
        try
        {
            _source.Cancel();
        }
        catch (AggregateException error)
        {
            log.CallbackFailed(error);
        }
    }

    private async Task CancelAsync()
    {
        try
        {
            await _source.CancelAsync().ConfigureAwait(false);
        }
        catch (AggregateException error)
        {
            log.CallbackFailed(error);
        }
    }
}
