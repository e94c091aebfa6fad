using System.Runtime.CompilerServices;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Client.Watching;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Client;

/// <summary>
/// Reads one watch over any number of connections. It remembers the last revision that it has received. If a stream ends or the
/// member loses its leader, it continues at another member with the next revision. So no change is repeated or skipped.
/// </summary>
/// <remarks>
/// The invariant is that the caller has received every matching event before the revision <c>_next</c>, and none from that
/// revision on. <c>_next</c> moves past a revision only when its events are returned, or when a progress report shows that it had
/// none, and each new stream starts at <c>_next</c>. This relies on responses that contain whole revisions: resuming after half
/// of a revision would lose the other half. A watch without a start revision sets <c>_next</c> from its confirmation, or it would
/// miss the changes made while it reconnects. A restore replaces the history itself, which <c>Continuity</c> and
/// <c>EndsAfterInterruption</c> deal with.
/// </remarks>
internal sealed class WatchReader : IDisposable
{
    private const int MostTokens = 3;

    /// <summary>The attempts to receive the same events after which a lack of memory is taken to last. They span 16 s.</summary>
    private const int MostShortages = 10;

    private static readonly TimeSpan s_firstPause = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_longestPauseInShortage = TimeSpan.FromSeconds(5);

    private readonly EtcdClient _client;
    private readonly long _createdAt;
    private readonly WatchCreateRequest _wanted;
    private readonly CancellationToken _cancellation;
    private readonly Metadata _headers;
    private readonly WatchChannel _channel;
    private WatchEndpointAndToken? _route;
    private long _next;
    private long _lastEvent;
    private int _failures;
    private int _refusals;
    private int _tokens;
    private int _isDisposed;
    private bool _isStarted;

    /// <summary>The endpoints at which the token was tried since the watch last ran; null if none has refused it.</summary>
    private HashSet<Endpoint>? _askedAboutToken;

    /// <summary>The endpoint for the next stream; null to leave the choice to the balancing.</summary>
    private Endpoint? _chosen;

    /// <summary>The last revision from which the events did not fit into this process's memory, and how often in a row.</summary>
    private (long Next, int Count) _shortages;

    /// <summary>
    /// The timestamp at which the latest stream was opened, if its member had no leader; null if it requires a leader.
    /// </summary>
    private long? _leaderlessSince;

    /// <param name="channel">
    /// Null for a plain stream of its own. Only a watch on a shared stream retries when a limit or a lack of memory refuses it.
    /// </param>
    /// <param name="headers">Additional headers for the member; null for none.</param>
    public WatchReader(EtcdClient client, WatchCreateRequest wanted, CancellationToken cancellation,
        WatchChannel? channel = null, Metadata? headers = null)
    {
        // With this header, a member that loses its leader ends the stream. Without it, the watch would just receive nothing.
        _headers = [ClusterConnection.HasLeader];
        foreach (Metadata.Entry entry in (headers ?? []).Where(entry => entry.Key != ClusterConnection.HasLeader.Key))
        {
            _headers.Add(entry);
        }

        (_client, _wanted, _cancellation, _next) = (client, wanted, cancellation, wanted.StartRevision);
        _channel = channel ?? new OwnWatchChannel(client.Options.TimeProvider);
        _createdAt = client.Options.NetworkTime.GetTimestamp();
        ClientTelemetry.Watches.Add(1);
    }

    /// <summary>
    /// Whether <c>ReadAsync</c> returns the next response with <c>Created</c> set, which a member sends each time the watch is
    /// opened or resumed. It becomes false once one has been returned.
    /// </summary>
    public bool ReportsCreation { get; set; }

    /// <summary>The time limit for the start of the watch; null for no limit.</summary>
    public TimeSpan? StartLimit { get; init; }

    /// <summary>Whether the watch ends if its member loses the leader. If false, it continues at another member.</summary>
    public bool NeedsLeader { get; init; }

    /// <summary>
    /// Whether a watch on its own stream uses a member without a leader until any member has one. It can then start,
    /// and deliver the history, while the cluster has no quorum.
    /// </summary>
    public bool RunsWithoutLeader { get; init; }

    /// <summary>Compares the cluster with what the watch has seen when it resumes; null to resume without a check.</summary>
    public WatchResumeCheck? Continuity { get; init; }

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

    /// <summary>
    /// Called on each interruption. The argument is null, unless the endpoints have refused the watch in turn because of a limit
    /// or a lack of memory; it is then the last refusal.
    /// </summary>
    public Action<EtcdException?>? Interrupted { get; init; }

    /// <summary>
    /// Whether the watch was ever interrupted and had to be reopened, for example because a stream failed, or because a member
    /// refused the watch after it had started.
    /// </summary>
    public bool WasInterrupted { get; private set; }

    /// <summary>The endpoint of the latest stream, even if that has ended; null while an endpoint is being chosen.</summary>
    public Endpoint? Endpoint => _route?.Endpoint;

    private ClusterConnection Cluster => _client.Connection;

    private bool MayReopen => !(NeverResumes && _isStarted);

    private TimeSpan? StartTimeLeft => _isStarted ? null : StartLimit - _client.Options.NetworkTime.GetElapsedTime(_createdAt);

    /// <summary>
    /// Waits for the next answer, and for a member if none can be reached. After an answer that cancels the watch, there are no
    /// more.
    /// </summary>
    /// <exception cref="EtcdException">
    /// A member refused the watch, or no member started it within <see cref="StartLimit"/>.
    /// </exception>
    public Task<WatchResponse> ReadAsync() => NextAsync().AsTask();

    /// <summary>Like <see cref="ReadAsync"/>, without an allocation, for a caller that awaits the result once.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<WatchResponse> NextAsync()
    {
        while (true)
        {
            _cancellation.ThrowIfCancellationRequested();
            Exception? cause = null;
            try
            {
                bool hasResponse = await (_channel.IsOpen ? WithLimits(_channel.MoveNextAsync()) : new(OpenAsync()))
                    .ConfigureAwait(false);
                while (!hasResponse && _channel.DisplacedTo is { } group && !_route!.Connection.IsRetired)
                {
                    // The client itself has moved the watch off its stream, so reopen it at the same member. If its reader had
                    // fallen behind (group CatchingUp), treat that as an interruption: behind a load balancer, the new stream may
                    // reach a restored cluster.
                    Close();
                    if (EndsAfterInterruption && group == StreamGroup.CatchingUp)
                    {
                        Interrupt(refusal: null);
                    }

                    hasResponse = await OpenAsync(_route, wasDisplaced: true).ConfigureAwait(false);
                }

                if (hasResponse)
                {
                    if (await HandleAsync(_channel.Current).ConfigureAwait(false) is { } response)
                    {
                        return response;
                    }

                    continue;
                }
            }
            catch (Exception error) when (error is RpcException or TimeoutException
                || (error is EtcdException etcd && (etcd.IsTransient || etcd.Is(ErrorTraits.Resumable))))
            {
                // An EtcdException means that no member could be reached to request a token, or to check the continuity.
                cause = error;
            }

            if (_channel.HasGivenUp)
            {
                cause = new TimeoutException("the member does not respond");
            }

            _cancellation.ThrowIfCancellationRequested();
            await RecoverAsync(cause).ConfigureAwait(false);
        }
    }

    /// <summary>Adds the key and the member to an error that ends the watch.</summary>
    public EtcdException Describe(EtcdException error) =>
        _client.Describe(error, _wanted, Endpoint, StartTimeLeft <= TimeSpan.Zero && error.IsTransient ? StartLimit : null);

    /// <summary>Asks the member to report its progress. A member that is still sending old changes may not answer.</summary>
    public Task RequestProgressAsync() => _channel.RequestProgressAsync();

    /// <summary>
    /// Returns the revision up to which the watch is known to have no further event, also from the progress reports that the
    /// caller does not get. Returns 0 if an event is still on its way to the caller. Any thread may call it.
    /// </summary>
    /// <param name="handled">The revision up to which the caller has handled the events.</param>
    public long QuietUntil(long handled)
    {
        // Advance writes _lastEvent before _next, on which a list relies too. So this order sees each event that is covered.
        long reached = Math.Max(_channel.Reached?.Revision ?? 0, Volatile.Read(ref _next) - 1);
        return Volatile.Read(ref _lastEvent) <= handled ? reached : 0;
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) == 0)
        {
            _channel.Dispose();
            ClientTelemetry.Watches.Add(-1);
        }
    }

    /// <summary>Opens the watch at the next member, and waits for the first response.</summary>
    private async Task<bool> OpenAsync()
    {
        _route = null;
        if (WasInterrupted && _channel.IsShared && StartTimeLeft is null)
        {
            await _client.Watches.AwaitTurnAsync(_cancellation).ConfigureAwait(false);
        }

        (Endpoint endpoint, CallOptions options) =
            await Cluster.PrepareStreamAsync(_headers, StartTimeLeft, _cancellation, _chosen).ConfigureAwait(false);
        _chosen = null;
        _leaderlessSince = RunsWithoutLeader && endpoint.LacksLeader ? _client.Options.NetworkTime.GetTimestamp() : null;
        if (_leaderlessSince is not null)
        {
            options = options.WithHeaders([.. options.Headers!.Where(entry => entry.Key != ClusterConnection.HasLeader.Key)]);
        }

        _route = new WatchEndpointAndToken(endpoint, endpoint.Connection, options);
        return await OpenAsync(_route, wasDisplaced: false).ConfigureAwait(false);
    }

    private async Task<bool> OpenAsync(WatchEndpointAndToken route, bool wasDisplaced)
    {
        // The headers are copied, because interceptors may add to them.
        await _channel.OpenAsync(new WatchAttempt(route, _wanted, () => Volatile.Read(ref _next),
            calls => new Watch.WatchClient(_client.WithNamespace(calls))
                .Watch(route.Options.WithHeaders([.. route.Options.Headers!])),
            _failures, IsWaiting: !ReportsCreation, wasDisplaced), _cancellation).ConfigureAwait(false);
        ValueTask<bool> first = _channel.MoveNextAsync();
        if (Cluster.TokenStalls.MayStall(route.Token))
        {
            first = new(Cluster.TokenStalls.AwaitAsync(first.AsTask(), route.Endpoint, route.Token));
        }

        return await WithLimits(first).ConfigureAwait(false);
    }

    /// <summary>
    /// Limits the wait for a response. A stream at a member without a leader is ended once any member has one. Even at the same
    /// member the watch then needs a new stream, because this one would not show the next loss of the leader.
    /// </summary>
    /// <exception cref="TimeoutException">A member accepted the connection but did not start the watch in time.</exception>
    private ValueTask<bool> WithLimits(ValueTask<bool> next) =>
        _leaderlessSince is null && (next.IsCompleted || StartTimeLeft is null) ? next : new(LimitAsync(next.AsTask()));

    private async Task<bool> LimitAsync(Task<bool> next)
    {
        TimeProvider time = _client.Options.NetworkTime;
        TimeSpan step = Endpoint.Patience / 2;
        while (_leaderlessSince is { } since ? time.GetElapsedTime(since) < step || !Cluster.Endpoints.PollReady()
            : StartTimeLeft > TimeSpan.Zero || _channel.IsCreating)
        {
            // Timers round down to milliseconds, so a shorter wait would spin.
            TimeSpan wait = StartTimeLeft is { Ticks: > 0 } left
                ? TimeSpan.FromMilliseconds(Math.Ceiling(left.TotalMilliseconds)) : step;
            await ((Task)next).WaitAsync(wait, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (next.IsCompleted)
            {
                return await next.ConfigureAwait(false);
            }
        }

        DuplexCalls.Abandon(next);
        return _leaderlessSince is null ? throw new TimeoutException("the member does not respond") : false;
    }

    /// <summary>Updates the resume position from a response. Returns what to pass to the caller; null to keep reading.</summary>
    private async ValueTask<WatchResponse?> HandleAsync(WatchResponse response)
    {
        if (_channel.TryTake(response))
        {
            return null;
        }

        if (response.Canceled)
        {
            return await TryContinueAsync(response).ConfigureAwait(false) ? null : response;
        }

        bool isBroken = response.Created && ((EndsAfterInterruption && WasInterrupted) || (Continuity is not null
            && await Continuity.IsReplacedAsync(response.Header, _cancellation).ConfigureAwait(false)));

        // Only a response with a revision, on a stream that requires a leader, shows that the endpoint is healthy. Progress
        // reports with revision 0 are made up by the client itself (SharedWatchStream.RequestProgress).
        if (response.Header.Revision > 0 && _leaderlessSince is null)
        {
            Endpoint?.Succeeded();
        }

        if (isBroken)
        {
            return new WatchResponse { Header = response.Header, Canceled = true, CancelReason = EtcdErrors.Compacted.Message };
        }

        (_isStarted, _failures, _refusals, _tokens, _askedAboutToken) = (true, 0, 0, 0, null);
        if (!response.Created)
        {
            // A progress report for a whole shared stream may not apply to this watch. WatchProgressTracker decides whether it
            // does, and Close then advances _next.
            if (!_channel.IsShared || response.WatchId != SharedWatchStream.AllWatches)
            {
                Advance(response);
            }

            return response;
        }

        // Without a start revision (_next is 0), the watch receives the changes after the confirmation's revision. Remember that
        // now, because the stream may end before the first event.
        _next = _next == 0 ? response.Header.Revision + 1 : _next;
        Continuity?.Record(response);
        bool isFirst = ReportsCreation;
        ReportsCreation = false;
        return isFirst ? response : null;
    }

    private void Advance(WatchResponse response)
    {
        if (response.Events is [.., var last])
        {
            Volatile.Write(ref _lastEvent, last.Kv.ModRevision);
            Volatile.Write(ref _next, last.Kv.ModRevision + 1);
        }
        else
        {
            // A response without events never moves _next back: after a resumption, it can come from a member that is behind.
            _next = Math.Max(_next, response.Header.Revision + 1);
        }

        Continuity?.Record(response);
    }

    /// <summary>Prepares to reopen a watch that a member has refused or cancelled. Returns false if that cannot help.</summary>
    private async Task<bool> TryContinueAsync(WatchResponse end)
    {
        if (end.CompactRevision != 0)
        {
            long? next = Continuity is null || _next == 0 ? null
                : await Continuity.SkipCompactionAsync(_next, end.CompactRevision, _cancellation).ConfigureAwait(false);
            if (next is not null)
            {
                Close();
                _next = next.Value;
            }

            return next is not null;
        }

        if (!MayReopen || !(TryReauthenticate(end.CancelReason) || TryTokenElsewhere(end.CancelReason)))
        {
            return await TryOutlastAsync(EtcdClient.Refusal(end.CancelReason)).ConfigureAwait(false);
        }

        CloseRefused();
        return true;
    }

    private bool TryReauthenticate(string error) => ClusterConnection.NeedsLogin(error, _route?.Token)
        && _tokens++ < MostTokens && Cluster.TryReauthenticate(error, _route?.Token);

    /// <summary>
    /// Chooses another member for a token that this client cannot replace, such as one that a proxy forwards. A simple token
    /// expires at each member on its own, and a new member may never have known it. Returns false when all were asked.
    /// </summary>
    private bool TryTokenElsewhere(string error)
    {
        if (ErrorTable.KindOf(error) != EtcdErrorKind.InvalidAuthToken || _client.Options.User is not null)
        {
            return false;
        }

        (_askedAboutToken ??= []).Add(Endpoint!);
        if ((_chosen = Cluster.Endpoints.FindOtherThan(_askedAboutToken)) is null)
        {
            return false;
        }

        // It counts as asked even if its stream fails, so that a member in trouble cannot keep the watch waiting.
        _askedAboutToken.Add(_chosen);
        return true;
    }

    /// <summary>
    /// Handles a refusal because a limit or the member's memory is exhausted, and returns whether to try again. The watch tries
    /// the other members first. If all refuse, it pauses and retries, unless it has never started, so that a user is waiting for
    /// the result. With <c>EndsAfterInterruption</c> (caches and locks), it retries even then.
    /// </summary>
    private async Task<bool> TryOutlastAsync(EtcdException refusal)
    {
        if (!_channel.IsShared || !refusal.Is(ErrorTraits.Shortage))
        {
            return false;
        }

        Cluster.Endpoints.Skip();
        if (++_refusals % Cluster.Endpoints.Count != 0)
        {
            CloseRefused();
            return true;
        }

        if (!_isStarted && !EndsAfterInterruption)
        {
            return false;
        }

        if (_refusals == Cluster.Endpoints.Count)
        {
            Cluster.Log.WatchRefused(refusal.Message);
        }

        Interrupt(Describe(refusal));
        await PauseAsync(s_longestPauseInShortage).ConfigureAwait(false);
        return true;
    }

    /// <summary>Prepares to resume after a stream has failed, or throws.</summary>
    /// <param name="cause">Null if the stream has ended without an error.</param>
    private async Task RecoverAsync(Exception? cause)
    {
        string failure = cause is RpcException ? CallFailure.Reason(cause) : cause?.Message ?? "the stream ended";
        if (cause is RpcException error)
        {
            Cluster.NoteMembersIn(error);
            if (!TryReauthenticate(error.Status.Detail) && !MayResume(error))
            {
                EtcdException refusal = CallFailure.Translate(error);
                if (await TryOutlastAsync(refusal).ConfigureAwait(false))
                {
                    return;
                }

                throw Describe(refusal);
            }

            if (StartTimeLeft is not null && _failures >= Cluster.Endpoints.Count - 1
                && CallFailure.Explain(error, isRead: true) is { IsTransient: false } permanent)
            {
                // No member accepts the connection, for example because of a certificate. Waiting would not change that.
                throw Describe(permanent);
            }
        }

        if (!MayReopen || StartTimeLeft <= TimeSpan.Zero)
        {
            throw Describe(new EtcdException(StatusCode.Unavailable,
                $"the watch {(_isStarted ? "was interrupted" : "could not be started")}: {failure}", cause));
        }

        bool lacksMemory = cause is RpcException { Status.DebugException: OutOfMemoryException };
        if (lacksMemory)
        {
            CountShortage(failure, cause);
        }

        Interrupt(refusal: null);
        if (_leaderlessSince is null || cause is not null)
        {
            Endpoint?.Degrade(failure);
        }

        Cluster.Log.WatchResumed(_next, failure);
        ClientTelemetry.Resumptions.Add(1, new KeyValuePair<string, object?>("kind", "watch"));
        await PauseAsync(lacksMemory ? s_longestPauseInShortage : s_longestPause).ConfigureAwait(false);
    }

    /// <summary>
    /// Lengthens the pauses while the same events find no memory, and throws if that does not pass. A proxy keeps trying, because
    /// its budget has already refused what can never fit, and its client would give up all its watches.
    /// </summary>
    private void CountShortage(string failure, Exception? cause)
    {
        _failures = _shortages.Next == _next ? Math.Min(_shortages.Count, MostShortages) : 0;
        _shortages = (_next, _failures + 1);
        if (_failures == MostShortages && _client.Options.FindResponseBudget is null)
        {
            throw Describe(new EtcdException(StatusCode.ResourceExhausted,
                $"the watch cannot continue at revision {_next}: {failure}", cause));
        }
    }

    private bool MayResume(RpcException error) =>
        (error.Is(ErrorTraits.Resumable) || (error.Is(ErrorTraits.TurnedAway) && Cluster.Endpoints.Count > 1))
        && !(NeedsLeader && EtcdErrors.KindOf(error.Status.Detail) == EtcdErrorKind.NoLeader);

    private Task PauseAsync(TimeSpan longest) =>
        Task.Delay(DoublingPause.At(_failures++, longest, s_firstPause), _client.Options.TimeProvider, _cancellation);

    private void Interrupt(EtcdException? refusal)
    {
        Close();
        WasInterrupted = true;
        Interrupted?.Invoke(refusal);
    }

    /// <summary>
    /// Closes the stream after a refusal. The next attempt may reach another process, with a restored history, so for a watch
    /// that has already started this counts as an interruption, unless it has had one before.
    /// </summary>
    private void CloseRefused()
    {
        if (_isStarted && !WasInterrupted)
        {
            Interrupt(refusal: null);
        }

        Close();
    }

    private void Close()
    {
        if (_channel.Reached is { } header)
        {
            Advance(new WatchResponse { Header = header });
        }

        _channel.Close();
    }
}
