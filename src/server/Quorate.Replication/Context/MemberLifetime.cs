using Quorate.Diagnostics.Supervision;
using Quorate.Protocol;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Context;

/// <summary>Records whether a member is running, ending or has ended, and why. Any thread may end it.</summary>
internal sealed class MemberLifetime(bool hasThreads, MemberLogger log, Supervisor supervisor)
{
    private readonly CancellationTokenSource _ending = new();
    private readonly TaskCompletionSource _running = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<string> _stopped =
        new(hasThreads ? TaskCreationOptions.RunContinuationsAsynchronously : TaskCreationOptions.None);
    private int _isEnding;
    private int _isRemoved;
    private Task? _ended;

    /// <summary>Stops the member's loops, and closes its files and connections. It is set before any loop starts.</summary>
    public Func<Task> Close { get; set; } = () => Task.CompletedTask;

    /// <summary>Is cancelled when the member begins to end, except by <see cref="Crash"/>.</summary>
    public CancellationToken Ending => _ending.Token;

    /// <summary>Completes with the reason when the member has ended.</summary>
    public Task<string> Stopped => _stopped.Task;

    /// <summary>The first error that ended the member or occurred while it was ending; null if there was none.</summary>
    public Exception? Failure { get; private set; }

    public bool IsEnding => Volatile.Read(ref _isEnding) != 0;

    public bool IsRemoved => Volatile.Read(ref _isRemoved) != 0;

    /// <summary>
    /// Whether a majority of the remaining voters has applied this member's removal. The word of one member of etcd is not
    /// enough, because it may just not have applied this member's addition yet.
    /// </summary>
    public bool IsRemovalKnownToMajority { get; set; }

    /// <summary>
    /// Whether the member is stopping, or was removed and only answers its peers. Clients should then use another member.
    /// </summary>
    public bool IsLeaving => IsEnding || IsRemoved;

    /// <summary>Records that all threads are started. From now on, a failed essential task ends the member.</summary>
    public void SetRunning()
    {
        supervisor.EndWith(EndAfterFailure);
        _running.SetResult();
    }

    /// <summary>Records that the member was removed from the cluster. Returns false if that was already known.</summary>
    public bool TrySetRemoved() => Interlocked.Exchange(ref _isRemoved, 1) == 0;

    /// <summary>Stores an error as the <see cref="Failure"/>, unless an earlier one is stored.</summary>
    public void RecordFailure(Exception error) => Failure ??= error;

    /// <summary>Ends the member because of an error, which may be that the process is out of memory.</summary>
    public void Fail(string what, Exception error)
    {
        RecordFailure(error);
        if (_running.Task.IsCompleted || error is OutOfMemoryException)
        {
            supervisor.Fail(what, error);
        }
        else
        {
            // The member is still starting. End it without failing the supervisor, because the start may be repeated under the
            // same one.
            EndAfterFailure(what, error);
        }
    }

    /// <summary>
    /// Begins to end the member, on another thread if it has threads. The member's loops must use this instead of
    /// <see cref="EndAsync"/>, which waits for them to stop.
    /// </summary>
    public void BeginEnd(string reason) =>
        supervisor.Require("stop", hasThreads ? Task.Run(() => EndAsync(reason)) : EndAsync(reason));

    public Task EndAsync(string reason)
    {
        if (Interlocked.Exchange(ref _isEnding, 1) == 0)
        {
            _ended = EndCoreAsync(reason);
        }

        return _ended ?? _stopped.Task;
    }

    /// <summary>Simulates a crash: ends the member without <see cref="Close"/>; only <paramref name="abandon"/> runs.</summary>
    public void Crash(Action abandon)
    {
        Volatile.Write(ref _isEnding, 1);
        abandon();
        _stopped.TrySetResult("crashed");
    }

    /// <summary>
    /// Fails a call that was just queued if the member is ending. The loop may already have failed all the calls that it knew of,
    /// and this one would then wait for ever.
    /// </summary>
    public void FailIfEnded(PendingCall pending)
    {
        if (IsEnding && pending.TryFinish(null, EtcdErrors.ServerStopped))
        {
            pending.Release();
        }
    }

    private void EndAfterFailure(string what, Exception error)
    {
        RecordFailure(error);
        if (!IsRemoved)
        {
            log.Error($"the member cannot continue: {what}", log.Local, ("error", error.Message));
        }

        BeginEnd(error.Message);
    }

    private async Task EndCoreAsync(string reason)
    {
        try
        {
            await CancelAsync().ConfigureAwait(false);
            await Close().ConfigureAwait(false);
        }
        finally
        {
            // The code that runs this member must learn that it has ended, even if closing its files and connections fails.
            _stopped.TrySetResult(reason);
        }
    }

    private async Task CancelAsync()
    {
        if (hasThreads)
        {
            // Wait until all threads are started, because a peer's report of this member's removal can end it during its start.
            await _running.Task.ConfigureAwait(false);
            await _ending.CancelAsync().ConfigureAwait(false);
        }
        else
        {
            // In the simulator the member has no threads, so run the callbacks here and not on the thread pool.
            _ending.Cancel();
        }
    }
}
