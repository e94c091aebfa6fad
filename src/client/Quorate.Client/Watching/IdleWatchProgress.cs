using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>
/// Keeps the resume position of an idle watch current, if it has a stream of its own. Otherwise it would resume after its last
/// event, and end as compacted. It requests progress reports, which the watch's reader does not get.
/// </summary>
/// <remarks>
/// Old versions of etcd can send a report ahead of the events that it covers (spec 02 §7.5). So a report counts only once the
/// next one has arrived without an event in between.
/// </remarks>
internal sealed class IdleWatchProgress : IDisposable
{
    /// <summary>
    /// The id to ask for. A server that does not echo it is etcd's proxy, which logs an error for each progress request.
    /// </summary>
    public const long WatchId = 1;

    private readonly CancellationTokenSource _disposed = new();
    private volatile bool _isSupported;
    private volatile bool _hasReaderAsked;
    private volatile bool _ownsReports;
    private ResponseHeader? _candidate;

    /// <param name="awaitTurn">Waits until the next request is due.</param>
    /// <param name="request">Sends a progress request, if the watch has a stream.</param>
    public IdleWatchProgress(Func<CancellationToken, Task> awaitTurn, Func<Task> request) => _ = AskAsync(awaitTurn, request);

    /// <summary>The header of the latest report after which the watch can resume; null if there is none on this stream.</summary>
    public ResponseHeader? Reached { get; private set; }

    /// <summary>Leaves the reports to the reader until the next turn has passed, because it has asked for one itself.</summary>
    public void NoteReaderRequest() => (_hasReaderAsked, _ownsReports) = (true, false);

    /// <summary>Takes note of a response. Returns true if it is a report that the reader has not asked for.</summary>
    public bool TryTake(WatchResponse response)
    {
        if (response.WatchId == SharedWatchStream.AllWatches && response is { Created: false, Canceled: false } && _ownsReports)
        {
            (Reached, _candidate) = (_candidate, response.Header);
            return true;
        }

        if (response.Created)
        {
            _isSupported = response.WatchId == WatchId;
        }

        if (response.Events.Count > 0)
        {
            (Reached, _candidate) = (null, null);
        }

        return false;
    }

    public void ForgetStream()
    {
        _isSupported = false;
        (Reached, _candidate) = (null, null);
    }

    public void Dispose() => _disposed.Cancel();

    private async Task AskAsync(Func<CancellationToken, Task> awaitTurn, Func<Task> request)
    {
        while (true)
        {
            await awaitTurn(_disposed.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (_disposed.IsCancellationRequested)
            {
                return;
            }

            if (_hasReaderAsked)
            {
                _hasReaderAsked = false;
            }
            else if (_isSupported)
            {
                _ownsReports = true;
                await request().ConfigureAwait(false);
            }
        }
    }
}
