using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Client;

/// <summary>
/// Reads one watch over any number of connections. It remembers the last revision that it has received. If a stream ends or the
/// member loses its leader, it opens a stream at another member and continues with the next revision. So no change is repeated or
/// skipped.
/// </summary>
internal sealed class WatchReader : IDisposable
{
    private const int MostTokens = 3;

    /// <summary>The watch id in the answer to a progress request, which concerns all watches of the stream.</summary>
    private const long RequestedProgress = -1;

    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_progressPause = TimeSpan.FromSeconds(5);

    private readonly EtcdClient _client;
    private readonly long _createdAt;
    private readonly ITimer? _progressTimer;
    private readonly WatchCreateRequest _wanted;
    private readonly CancellationToken _cancellation;
    private readonly Metadata _headers;
    private readonly SemaphoreSlim _writing = new(1, 1);
    private AsyncDuplexStreamingCall<WatchRequest, WatchResponse>? _stream;
    private Endpoint? _endpoint;
    private long _next;
    private long _reported;
    private int _failures;
    private int _tokens;
    private int _isDisposed;
    private bool _isStarted;
    private bool _isBusy;

    /// <param name="headers">Additional headers for the member; null for none.</param>
    public WatchReader(EtcdClient client, WatchCreateRequest wanted, CancellationToken cancellation, Metadata? headers = null)
    {
        // With this header, a member that loses its leader ends the stream. Without it, the watch would just receive nothing.
        _headers = [ClusterConnection.HasLeader];
        foreach (Metadata.Entry entry in (headers ?? []).Where(entry => entry.Key != ClusterConnection.HasLeader.Key))
        {
            _headers.Add(entry);
        }

        (_client, _wanted, _cancellation, _next) = (client, wanted, cancellation, wanted.StartRevision);
        _createdAt = client.Options.TimeProvider.GetTimestamp();
        ClientTelemetry.Watches.Add(1);
    }

    /// <summary>Whether to return the first answer, which only confirms the watch.</summary>
    public bool ReportsCreation { get; set; }

    /// <summary>
    /// Whether to ask the member for its progress while nothing changes. Otherwise, a watch without recent changes would resume
    /// at an old revision, and fail if that revision was compacted.
    /// </summary>
    public bool KeepsRevision
    {
        get => _progressTimer is not null;
        init => _progressTimer = value ? _client.Options.TimeProvider.CreateTimer(_ =>
            RequestProgressIfQuiet(), null, s_progressPause, s_progressPause) : null;
    }

    /// <summary>The time limit for the start of the watch; null for no limit.</summary>
    public TimeSpan? StartLimit { get; init; }

    /// <summary>Whether the watch ends if its member loses the leader. Otherwise it continues at another member.</summary>
    public bool NeedsLeader { get; init; }

    /// <summary>Compares the cluster with what the watch has seen when it resumes; null to resume without a check.</summary>
    public WatchHistory? History { get; init; }

    /// <summary>
    /// Whether the watch ends as compacted when a member is reached again after an interruption. It is for callers that then read
    /// the current state. That is the only sure way to notice a restore, after which the same revisions have other changes.
    /// </summary>
    public bool EndsAfterInterruption { get; init; }

    /// <summary>
    /// Whether a started watch fails with its stream instead of resuming. All its responses then come from one process, and so
    /// from one history. A watch with fragments needs this, because it cannot resume within a revision.
    /// </summary>
    public bool NeverResumes { get; init; }

    /// <summary>Called when the stream has failed, before the reader opens another one.</summary>
    public Action? Interrupted { get; init; }

    /// <summary>Whether a stream has failed since the reader was created.</summary>
    public bool WasInterrupted { get; private set; }

    /// <summary>The endpoint of the current stream.</summary>
    public Endpoint? Endpoint => _endpoint;

    /// <summary>
    /// Waits for the next answer, and for a member if none can be reached. After an answer that cancels the watch, there are no
    /// more.
    /// </summary>
    /// <exception cref="EtcdException">
    /// A member refused the watch, or no member started it within <see cref="StartLimit"/>.
    /// </exception>
    public async Task<WatchResponse> ReadAsync()
    {
        while (true)
        {
            _cancellation.ThrowIfCancellationRequested();
            string failure;
            Exception? cause = null;
            try
            {
                AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = _stream ?? await OpenAsync().ConfigureAwait(false);
                if (!await MoveNextAsync(stream).ConfigureAwait(false))
                {
                    failure = "the stream ended";
                }
                else if (await HasMissedNothingAsync(stream.ResponseStream.Current).ConfigureAwait(false))
                {
                    Close();
                    continue;
                }
                else if (MayReopen && IsRefusedForToken(stream.ResponseStream.Current))
                {
                    Close();
                    continue;
                }
                else if (await FindBreakAsync(stream.ResponseStream.Current).ConfigureAwait(false) is { } end)
                {
                    return end;
                }
                else if (IsToBeReturned(stream.ResponseStream.Current))
                {
                    return stream.ResponseStream.Current;
                }
                else
                {
                    continue;
                }
            }
            catch (RpcException error)
            {
                _cancellation.ThrowIfCancellationRequested();
                (failure, cause) = (CallFailure.Reason(error), error);
                bool isStale = ClusterConnection.IsStale(error.Status.Detail) && _tokens++ < MostTokens
                    && _client.Connection.TryReauthenticate(error.Status.Detail);
                bool hasOthers = CallFailure.WasTurnedAway(error) && _client.Connection.Endpoints.Count > 1;
                if (!isStale && (!(MayResume(error.StatusCode) || CallFailure.LostConnection(error) || hasOthers)
                    || (NeedsLeader && EtcdErrors.KindOf(error.Status.Detail) == EtcdErrorKind.NoLeader)))
                {
                    throw CallFailure.Translate(error);
                }

                if (!_isStarted && StartLimit is not null && _failures >= _client.Connection.Endpoints.Count - 1
                    && CallFailure.Explain(error, isRead: true) is { IsTransient: false } permanent)
                {
                    // No member accepts the connection, for example because of a certificate. Waiting would not change that.
                    throw permanent;
                }
            }
            catch (EtcdException error) when (MayResume(error.Code) || error.IsTransient)
            {
                // No member could be reached to request a token, or to check the history.
                (failure, cause) = (error.Message, error);
            }
            catch (TimeoutException error)
            {
                (failure, cause) = (error.Message, error);
            }

            if (!MayReopen)
            {
                throw new EtcdException(StatusCode.Unavailable, $"the watch was interrupted: {failure}", cause);
            }

            if (!_isStarted && StartTimeLeft <= TimeSpan.Zero)
            {
                throw new EtcdException(StatusCode.Unavailable, $"the watch could not be started: {failure}", cause);
            }

            await ReconnectAsync(failure).ConfigureAwait(false);
        }
    }

    /// <summary>Asks the member to report its progress. A member that is still sending old changes may not answer.</summary>
    public async Task RequestProgressAsync()
    {
        await _writing.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        try
        {
            if (_stream is { } stream)
            {
                await stream.SendAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() },
                    _cancellation).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is RpcException or OperationCanceledException)
        {
            // The stream has ended. The caller sends another request later.
        }
        finally
        {
            _writing.Release();
        }
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) == 0)
        {
            _progressTimer?.Dispose();
            Close();
            ClientTelemetry.Watches.Add(-1);
        }
    }

    private bool MayReopen => !(NeverResumes && _isStarted);

    private TimeSpan? StartTimeLeft => StartLimit - _client.Options.TimeProvider.GetElapsedTime(_createdAt);

    /// <exception cref="TimeoutException">A member accepted the connection but did not start the watch in time.</exception>
    private Task<bool> MoveNextAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream)
    {
        // The stream was opened with the cancellation token, so it ends with it. Passing the token again would only cost time.
        Task<bool> next = stream.ResponseStream.MoveNext(CancellationToken.None);
        return _isStarted || next.IsCompleted || StartTimeLeft is not { } left ? next : LimitAsync(next, left);
    }

    private async Task<bool> LimitAsync(Task<bool> next, TimeSpan left)
    {
        try
        {
            return await next.WaitAsync(left > TimeSpan.Zero ? left : TimeSpan.Zero, _client.Options.TimeProvider)
                .ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            _ = next.ContinueWith(static ended => ended.Exception, CancellationToken.None,
                TaskContinuationOptions.OnlyOnFaulted | TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
            throw new TimeoutException("the member does not respond");
        }
    }

    /// <summary>Checks whether a watch that was refused because of a compaction can continue after it.</summary>
    private async Task<bool> HasMissedNothingAsync(WatchResponse response)
    {
        if (History is null || !response.Canceled || response.CompactRevision == 0 || _next == 0)
        {
            return false;
        }

        long? next = await History.SkipCompactionAsync(_next, response.CompactRevision, _cancellation).ConfigureAwait(false);
        _next = next ?? _next;
        return next is not null;
    }

    /// <summary>
    /// When a member confirms the watch, checks whether it may continue. If not, returns an answer that ends it as compacted.
    /// </summary>
    private async Task<WatchResponse?> FindBreakAsync(WatchResponse response)
    {
        if (!response.Created || response.Canceled)
        {
            return null;
        }

        bool ends = (EndsAfterInterruption && WasInterrupted)
            || (History is not null && await History.IsReplacedAsync(response.Header, _cancellation).ConfigureAwait(false));
        if (!ends)
        {
            return null;
        }

        _endpoint?.Succeeded();
        return new WatchResponse { Header = response.Header, Canceled = true, CancelReason = EtcdErrors.Compacted.Message };
    }

    private void RequestProgressIfQuiet()
    {
        // Either further changes or the report must arrive. HTTP/2's pings take twice as long to find a hung member.
        _ = _endpoint?.ExpectResponseAsync();
        if (!_isBusy && _isStarted && _stream is not null)
        {
            _ = RequestProgressAsync();
        }

        _isBusy = false;
    }

    private async Task<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> OpenAsync()
    {
        WatchCreateRequest request = _wanted.Clone();
        request.StartRevision = _next;

        (AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream, _endpoint) = await _client
            .OpenAtAsync((calls, callOptions) => new Watch.WatchClient(calls).Watch(callOptions), _cancellation, _headers,
                _isStarted ? null : StartTimeLeft)
            .ConfigureAwait(false);
        try
        {
            await stream.SendAsync(new WatchRequest { CreateRequest = request }, _cancellation)
                .ConfigureAwait(false);
            return _stream = stream;
        }
        catch
        {
            stream.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Returns true if the watch was refused because of an expired token, and the client can get a new one. The refusal comes as
    /// an answer, because the stream can have other watches (spec 02 §7.1).
    /// </summary>
    private bool IsRefusedForToken(WatchResponse response) =>
        response is { Canceled: true, CancelReason.Length: > 0 } && ClusterConnection.IsStale(response.CancelReason)
        && _tokens++ < MostTokens && _client.Connection.TryReauthenticate(response.CancelReason);

    private bool IsToBeReturned(WatchResponse response)
    {
        _isStarted = true;
        if (response.Canceled)
        {
            return true;
        }

        (_failures, _tokens) = (0, 0);
        _endpoint?.Succeeded();
        History?.Record(response);
        if (response.Created)
        {
            // The watch receives the changes after this revision. Remember it now, because the stream may end before the first
            // event.
            _next = _next == 0 ? response.Header.Revision + 1 : _next;
            bool isFirst = ReportsCreation;
            ReportsCreation = false;
            return isFirst;
        }

        if (KeepsRevision && response.WatchId == RequestedProgress)
        {
            // Some versions of etcd report a revision before they send its changes. So the revision is used only after the next
            // report.
            _next = Math.Max(_next, _reported + 1);
            _reported = response.Header.Revision;
            return false;
        }

        // Ignore an older revision. It can come from a member that is behind, after the watch was resumed.
        _isBusy = response.Events.Count > 0;
        _next = response.Events.Count > 0 ? response.Events[^1].Kv.ModRevision + 1
            : Math.Max(_next, response.Header.Revision + 1);
        return true;
    }

    private async Task ReconnectAsync(string failure)
    {
        Close();
        WasInterrupted = true;
        Interrupted?.Invoke();
        _endpoint?.Degrade(failure);
        _endpoint = null;
        _client.Connection.Log.WatchResumed(_next, failure);
        ClientTelemetry.Resumptions.Add(1, new KeyValuePair<string, object?>("kind", "watch"));
        TimeSpan pause = TimeSpan.FromMilliseconds(Math.Min(25 << Math.Min(_failures++, 6), s_longestPause.TotalMilliseconds));
        await Task.Delay(pause, _client.Options.TimeProvider, _cancellation).ConfigureAwait(false);
    }

    private void Close()
    {
        _stream?.Dispose();
        (_stream, _reported) = (null, 0);
    }

    /// <summary>
    /// Returns true for lost connections and missing leaders, and false for errors with which a member refuses a watch.
    /// </summary>
    private static bool MayResume(StatusCode code) =>
        code is StatusCode.Unavailable or StatusCode.Cancelled or StatusCode.Internal;
}
