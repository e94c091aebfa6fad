using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Client.Watching;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Proxy.Api;
using Quorate.Proxy.Metrics;

namespace Quorate.Proxy.Watching;

/// <summary>
/// A watch at a member whose events go to several watchers of the same range. It ends when the last watcher leaves.
/// </summary>
/// <remarks>
/// Every watcher in the set has already queued all events up to <c>_delivered</c>, so the responses that follow are all that it
/// needs. <c>TryAdd</c> checks this under the lock that <c>Deliver</c> holds, so no response can pass between the check and the
/// addition. A watcher that is ahead filters out the revisions that it already has. A watcher whose queue is full is removed
/// instead of being skipped, and catches up on a watch of its own. So no watcher misses an event or gets one twice, and a slow
/// client delays no other.
/// </remarks>
internal sealed class SharedWatch
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a progress request waits for the response to an earlier one. The wait is limited because the member may have
    /// ignored that request.
    /// </summary>
    private static readonly TimeSpan s_mergeTime = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly HashSet<Watcher> _watchers = [];
    private readonly CancellationTokenSource _ending = new();
    private readonly ResponseMemory _memory;
    private readonly WatchReader _reader;
    private readonly TimeProvider _time;
    private readonly ProxyMetrics _metrics;
    private readonly Action<SharedWatch> _ended;
    private TaskCompletionSource<ResponseHeader> _progress = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// Completes with the header of the first response without events that arrives after the latest progress request; null before
    /// the first request.
    /// </summary>
    private Task<ResponseHeader>? _asked;
    private long _requests;
    private long _delivered;
    private bool _hasStarted;
    private bool _hasEnded;

    /// <param name="request">The request, including the start revision.</param>
    /// <param name="first">
    /// The client stream of the first watcher. The shared watch uses that stream's auth token, and charges its memory to that
    /// stream's account.
    /// </param>
    public SharedWatch(ClientWatchStream first, WatchCreateRequest request, ProxyMetrics metrics, TimeProvider time,
        ProgressGroup progress, Action<SharedWatch> ended)
    {
        (_metrics, _time, _ended, _delivered) = (metrics, time, ended, request.StartRevision - 1);
        _memory = new ResponseMemory(first.Account, _ending.Token);
        var channel = new OwnWatchChannel(first.Client.Options.TimeProvider, interval: TimeSpan.FromSeconds(4), progress)
        {
            LeavesSilentMember = true,
        };
        _reader = new WatchReader(first.Client, request, _memory.Token, channel, first.Headers) { RunsWithoutLeader = true };
    }

    /// <summary>
    /// Opens the watch at the member, unless it is open already. A watcher calls this only after it has closed its own watch,
    /// because the user's limit on watchers may leave no room for both.
    /// </summary>
    public void Start()
    {
        if (!Interlocked.Exchange(ref _hasStarted, true))
        {
            _memory.Account.Supervisor.Require("watches", RunAsync());
        }
    }

    /// <summary>
    /// Adds a watcher if it has missed no event, that is, if it has received everything that this watch has already delivered.
    /// Returns false if the watcher has missed one, or if this watch has ended.
    /// </summary>
    public bool TryAdd(Watcher watcher)
    {
        lock (_lock)
        {
            if (_hasEnded || watcher.Next <= _delivered)
            {
                return false;
            }

            watcher.Left = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _watchers.Add(watcher);
            _metrics.Watchers.Add(1);
            return true;
        }
    }

    /// <summary>Removes a watcher, which takes along the progress that this watch knows.</summary>
    public void Leave(Watcher watcher)
    {
        lock (_lock)
        {
            if (_watchers.Remove(watcher))
            {
                watcher.SkipTo(_reader.QuietUntil(_delivered));
                _metrics.Watchers.Add(-1);
            }

            if (_watchers.Count > 0 || _hasEnded)
            {
                return;
            }

            _hasEnded = true;
        }

        _ended(this);
        _ = _ending.CancelAsync();
    }

    /// <summary>
    /// Asks the member up to which revision all events were delivered. Returns a header with that revision, or null after a
    /// timeout or cancellation. A caller that finds a request in flight does not use its response, whose revision may be from
    /// before this call. The caller waits, and shares the next request with the others that have waited.
    /// </summary>
    public async Task<ResponseHeader?> ProgressAsync(CancellationToken cancellation)
    {
        long earlier = Volatile.Read(ref _requests);
        await (Volatile.Read(ref _asked) ?? Task.CompletedTask).WaitAsync(s_mergeTime, _time, cancellation)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Task<ResponseHeader> progress;
        bool isFirst;
        lock (_lock)
        {
            isFirst = _requests == earlier;
            (_requests, _asked) = isFirst ? (earlier + 1, _progress.Task) : (_requests, _asked);
            progress = _asked!;
        }

        try
        {
            if (isFirst)
            {
                await _reader.RequestProgressAsync().ConfigureAwait(false);
                await ((Task)progress).WaitAsync(Endpoint.Patience, cancellation)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

                // If the member has been silent, check its health now. The reader's own check would take longer, and a client
                // is waiting.
                _reader.Endpoint?.CheckIfQuiet();
            }

            return await progress.WaitAsync(s_timeout, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is TimeoutException or OperationCanceledException)
        {
            return null;
        }
    }

    private async Task RunAsync()
    {
        ResponseMemory.Current = _memory;
        var pace = new LoopPacer(_memory.Account);
        try
        {
            while (await pace.NextAsync<WatchResponse>(new(_reader.ReadAsync())).ConfigureAwait(false) is
                { Canceled: false } response)
            {
                await pace.StepAsync(_watchers.Count * (1L + response.Events.Count));
                Deliver(response);
                _memory.Release();
            }
        }
        catch (Exception)
        {
            // After any error each watcher opens its own watch. If that fails too, the watcher reports it to its client.
        }

        _ended(this);
        Watcher[] left;
        lock (_lock)
        {
            _hasEnded = true;
            left = [.. _watchers];
            Array.ForEach(left, watcher => watcher.SkipTo(_reader.QuietUntil(_delivered)));
            _watchers.Clear();
        }

        _metrics.Watchers.Add(-left.Length);
        Array.ForEach(left, watcher => watcher.Left.TrySetResult());
        _reader.Dispose();
        _memory.Dispose();
        _ending.Dispose();
    }

    private void Deliver(WatchResponse response)
    {
        lock (_lock)
        {
            _delivered = response.Events.Count > 0 ? response.Events[^1].Kv.ModRevision
                : Math.Max(_delivered, response.Header.Revision);
            foreach (Watcher slow in _watchers.Where(watcher => !watcher.TryDeliver(response)).ToArray())
            {
                _watchers.Remove(slow);
                _metrics.Watchers.Add(-1);
                slow.Left.TrySetResult();
            }

            _metrics.Events.Add(response.Events.Count * Math.Max(0, _watchers.Count - 1));
            if (response.Events.Count == 0)
            {
                _progress.TrySetResult(response.Header);
                _progress = new TaskCompletionSource<ResponseHeader>(TaskCreationOptions.RunContinuationsAsynchronously);
            }
        }
    }
}
