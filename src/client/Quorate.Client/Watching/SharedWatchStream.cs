using System.Threading.Channels;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>
/// One gRPC stream that carries many watches. It keeps reading however slow their readers are, because behind HAProxy an unread
/// stream blocks its whole connection, and so the renewals of leases. The stream never reconnects: when it fails, it tells each
/// watch why, and each <c>WatchReader</c> resumes by itself. Callers hold the lock of <see cref="WatchStreamPool"/>.
/// </summary>
internal sealed class SharedWatchStream
{
    /// <summary>The watch id of a progress report that is for the whole stream, and not for one watch.</summary>
    public const long AllWatches = -1;

    /// <summary>
    /// After a stream has failed on an oversized message, its watches are spread over this many new streams, to narrow down which
    /// watch the message was for.
    /// </summary>
    private const int SearchGroups = 8;

    /// <summary>
    /// The stream accepts no more watches after this many bytes of create requests. By default, nginx ends a stream after 1 MiB
    /// of requests, and the rest of that is left for cancellations and progress requests.
    /// </summary>
    private const int MaxCreationBytes = 256 * 1024;

    /// <summary>The number of failed attempts from which the time that a member gets to respond no longer doubles.</summary>
    private const int MaxFailures = 5;

    private static readonly TimeSpan s_checkInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_step = TimeSpan.FromMilliseconds(500);

    private readonly WatchStreamPool _streams;
    private readonly WatchEndpointAndToken _route;
    private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _call;
    private readonly Channel<WatchRequest> _requests = Channel.CreateUnbounded<WatchRequest>(new() { SingleReader = true });
    private readonly Dictionary<long, ServerSideWatch> _confirmed = [];
    private readonly WatchCreateQueue _creations;
    private readonly WatchProgressTracker _progress;
    private readonly ITimer _checkTimer;
    private readonly ITimer? _heartbeatTimer;
    private Action? _retired;
    private int _added;
    private int _failures;
    private long _creationBytes;
    private long _confirmations;
    private long _answeredAt;
    private long _receivedAt;
    private bool _awaitsReport;
    private bool _awaitsResponse;
    private volatile bool _isHeard;
    private bool _isClosed;

    /// <param name="first">The subscription for which the stream is opened. The caller adds it.</param>
    /// <param name="retired">Called once, when the stream accepts no more watches.</param>
    public SharedWatchStream(WatchStreamPool streams, WatchSubscription first, StreamGroup group, Action retired)
    {
        (_streams, _route, Group, _retired) = (streams, first.Route, group, retired);

        // etcd can be silent for long while it builds fragments. A watch that is isolated for the receive limit cannot do without
        // them, so a retry would only repeat that work. Its member gets the longest time, until it first reports progress.
        _failures = first.NeedsFragments && group.IsIsolated ? MaxFailures : first.Failures;
        _creations = new WatchCreateQueue(Send, Answer);
        _progress = new WatchProgressTracker(Time, Send);
        _call = ResponseActivityMonitor.Observe(first.Open, () => _isHeard = true);

        // The stream outlives its first watch, so it must not keep that caller's context.
        using AsyncFlowControl unrelated = ExecutionContext.SuppressFlow();
        _checkTimer = Time.CreateTimer(_ => Check(), null, s_checkInterval, s_checkInterval);
        _heartbeatTimer = first.Purpose != WatchPurpose.Cache ? null
            : Time.CreateTimer(_ => SendHeartbeat(), null, s_checkInterval / 2, s_checkInterval);
        _ = Task.Run(RunAsync);
    }

    public StreamGroup Group { get; }

    public int Count { get; private set; }

    /// <summary>The header with the highest revision that the member has sent on this stream.</summary>
    public ResponseHeader Newest { get; private set; } = new();

    /// <summary>
    /// Whether the member has left the progress request of a periodic check unanswered for <c>s_step</c>, and has sent no
    /// progress report since. New watches then prefer another stream.
    /// </summary>
    public bool IsOverdue { get; private set; }

    /// <summary>
    /// Whether the member has answered a create request within the last second. It is then working through this stream's create
    /// requests, so a watch that is still unconfirmed should not time out.
    /// </summary>
    public bool IsCreating => _streams.Options.NetworkTime.GetElapsedTime(Volatile.Read(ref _answeredAt)) < Endpoint.Patience;

    private TimeProvider Time => _streams.Options.TimeProvider;

    private TimeSpan Silence => Time.GetElapsedTime(_receivedAt);

    public ServerSideWatch Add(WatchSubscription owner, WatchCreateRequest request)
    {
        var watch = new ServerSideWatch(this, owner, request);
        Count++;
        _creations.Add(watch);

        // Start the timeout for the confirmation, unless this is the stream's first watch and no earlier attempt of it has
        // failed. Such a watch delays no other one, so it is enough that the periodic check notices a silent member.
        if (++_added > 1 || _failures > 0)
        {
            ExpectResponse();
        }

        if ((_creationBytes += request.CalculateSize()) >= MaxCreationBytes)
        {
            Retire();
        }

        return watch;
    }

    /// <summary>
    /// Cancels a watch. Returns the header of the latest progress report that is valid for it, after whose revision it can
    /// resume; null if there is none.
    /// </summary>
    public ResponseHeader? Remove(ServerSideWatch watch)
    {
        bool isSpent = watch.Owner!.IsDisplaced || watch.Owner.Stream != this;
        watch.IsRemoved = true;
        if (watch.Number > 0)
        {
            // Send the cancellation even if the member has reported a compaction. Until it gets one, it keeps the watch, and
            // reports no progress on this stream (spec 02 §7.4).
            _confirmed.Remove(watch.Id);
            SendCancel(watch.Id);
        }

        // A stream normally stays open without watches until the next periodic check, because locks open and close watches in
        // quick succession and can reuse it. Close it now if reuse is unlikely: its last watch has moved away
        // (isSpent), it never confirmed a watch, it accepts no more watches, or many streams are open.
        if (--Count == 0 && (isSpent || _confirmations == 0 || _retired is null || _streams.AreMany))
        {
            Close();
        }

        return _progress.Remove(watch);
    }

    /// <inheritdoc cref="WatchProgressTracker.ReachedBy"/>
    public ResponseHeader? ReachedBy(ServerSideWatch watch) => _progress.ReachedBy(watch);

    /// <summary>
    /// Requests a progress report for a watch. A server that does not echo the client's watch ids is etcd's proxy, which sends no
    /// reports. There a waiting reader gets a substitute with the revision 0, which tells a cache to check its range with a read
    /// instead.
    /// </summary>
    public void RequestProgress(ServerSideWatch watch)
    {
        if (_creations.EchoesIds)
        {
            _progress.Request(watch);
        }
        else if (watch.Owner!.IsWaiting)
        {
            watch.Owner.Deliver(new WatchResponse { Header = new ResponseHeader(), WatchId = AllWatches });
        }
    }

    private async Task RunAsync()
    {
        Task writing = WriteAsync();
        RpcException? failure = null;
        try
        {
            while (await _call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            {
                WatchResponse response = _call.ResponseStream.Current;
                bool hasMany = response.Events.Count > 1;
                lock (_streams.Lock)
                {
                    Receive(response);
                    _streams.Memory.EnforceLimit();
                }

                // The call keeps its last message until the next one, and with it the events that were read or dropped.
                // A message with one event may belong to a reader by now (ServerSideWatch.IsOneChange).
                if (hasMany)
                {
                    response.Events.Clear();
                }
            }
        }
        catch (Exception error)
        {
            failure = error as RpcException ?? new RpcException(new Status(StatusCode.Unavailable, error.Message, error));
        }

        Fail(failure);
        await writing.ConfigureAwait(false);
    }

    private async Task WriteAsync()
    {
        try
        {
            await foreach (WatchRequest request in _requests.Reader.ReadAllAsync().ConfigureAwait(false))
            {
                await _call.SendAsync(request, CancellationToken.None).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is RpcException or OperationCanceledException)
        {
            // The call has ended. Give the read loop time to fail the stream first, because the responses that it has yet to read
            // end with a more precise error than this one.
            await Task.Delay(Endpoint.Patience, _streams.Options.NetworkTime).ConfigureAwait(false);
            Fail(error as RpcException);
        }
    }

    private void Receive(WatchResponse response)
    {
        (_isHeard, _receivedAt) = (true, Time.GetTimestamp());
        Newest = response.Header?.Revision > Newest.Revision ? response.Header : Newest;
        if (response.Created)
        {
            Volatile.Write(ref _answeredAt, _streams.Options.NetworkTime.GetTimestamp());
            _creations.Receive(response);
            return;
        }

        ServerSideWatch? watch = _confirmed.GetValueOrDefault(response.WatchId);
        _progress.Note(response, watch, _confirmations);
        watch?.Owner?.Receive(watch, response);
        if (_awaitsReport && response is { Canceled: false, Events.Count: 0 })
        {
            (_failures, _awaitsReport, IsOverdue) = (IsOverdue ? _failures : 0, false, false);

            // The member reports progress, so this stream's watches have caught up.
            _confirmed.Values.Where(each => each.Owner?.IsSettled == false && each.Owner.Stream == this).ToList()
                .ForEach(each => each.Owner?.Settle());
        }
    }

    private void Answer(ServerSideWatch watch, WatchResponse response)
    {
        if (!response.Canceled && !_creations.EchoesIds)
        {
            // The server has ignored the id that the client chose, so it is etcd's proxy. That proxy confirms watches in any
            // order, and ends a whole stream when one short queue overflows. So give each watch a stream of its own from now on.
            _route.Connection.ChoosesWatchIds = true;
            Retire();
            _creations.Pending.ToList().ForEach(other => other.Owner?.Lose(other, nextGroup: StreamGroup.Isolated()));
        }

        if (!response.Canceled && watch.Owner is null)
        {
            SendCancel(watch.Id);
        }
        else if (!response.Canceled)
        {
            (watch.Number, _confirmed[watch.Id]) = (++_confirmations, watch);
        }

        watch.Owner?.Receive(watch, response);
    }

    /// <summary>
    /// The periodic check that the member still serves this stream, made once for all its watches. Its traffic also keeps proxies
    /// from closing the stream as idle.
    /// </summary>
    private void Check()
    {
        lock (_streams.Lock)
        {
            if (Count == 0)
            {
                Close();
                return;
            }

            if (_creations.EchoesIds)
            {
                _awaitsReport = true;
                Ask(attempt: 0);
            }
            else
            {
                // The server has not echoed a watch id, so it may be etcd's proxy, which does not answer a progress request and
                // logs an error for it. To create traffic, cancel a watch that does not exist, which has no effect.
                SendCancel(long.MaxValue);
                ExpectResponse();
            }
        }

        // Also have the connection checked. If the whole connection is silent, the watches need another one to resume on, and
        // HTTP/2's pings would take twice as long to reveal the silence.
        _ = _route.Endpoint.ExpectResponseAsync();
    }

    /// <summary>
    /// Requests a progress report halfway between two checks, on streams of caches only. An interruption is costly for a cache,
    /// which then reads its whole range again. With more frequent responses, a member can stall for longer before the stream's
    /// silence reaches the limit. The request names only one watch, so that Quorate's proxy need not request progress for every
    /// watch.
    /// </summary>
    private void SendHeartbeat()
    {
        lock (_streams.Lock)
        {
            if (_creations.EchoesIds)
            {
                Send(ProgressRequestTargets.RequestFor(_confirmed.Keys.Take(1)));
            }
        }
    }

    /// <summary>
    /// Requests a progress report, and repeats the request every <c>s_step</c> until one arrives, at most six times in all. A
    /// member ignores the request while any watch of the stream is catching up or waits for a future start revision
    /// (spec 02 §7.5). So new watches avoid a stream whose report is overdue, and after the last attempt, watches that wait for a
    /// future revision are restarted at the current one.
    /// </summary>
    private void Ask(int attempt)
    {
        const int LastAttempt = 6;
        if (!_awaitsReport || _isClosed)
        {
            return;
        }

        if (attempt == 1 && Silence >= s_step && !_creations.IsWaiting && _confirmed.Values.FirstOrDefault() is { } any)
        {
            // The first request got no report. That does not prove that the member hangs, so send a probe.
            _creations.Add(new ServerSideWatch(this, owner: null, SilentStreamCheck.ProbeFor(any.Request)));
        }

        IsOverdue |= attempt > 0;
        ExpectResponse();
        if (attempt < LastAttempt)
        {
            _streams.After(s_step, Time, () => Ask(attempt + 1));
            Send(ProgressRequestTargets.RequestFor([]));
        }
        else if (!_creations.IsWaiting)
        {
            _confirmed.Values.ToList().ForEach(watch => watch.Owner?.Rewind(Newest.Revision));
        }
    }

    /// <summary>
    /// Fails the stream if it stays silent while a create request is unanswered. Traffic on other streams of the connection does
    /// not count, because a load balancer keeps responding when this member hangs. The time is counted in short steps and not
    /// read from a clock, so that a pause of this process is not mistaken for the member's silence.
    /// </summary>
    private void ExpectResponse(int silentSteps = 0)
    {
        if (_awaitsResponse || !_creations.IsWaiting || _isClosed)
        {
            return;
        }

        // The limit doubles with each failed attempt before this stream, up to 32 connect timeouts, so that an overloaded member
        // is given enough time in the end.
        TimeSpan limit = _route.Endpoint.Limit(1 << Math.Min(_failures, MaxFailures));
        if (silentSteps * s_step > limit)
        {
            // Watches that are not confirmed yet fail now, since they lose nothing by trying another member. For running watches
            // an interruption is costly, so they wait until the silence has also lasted a whole check interval.
            var failure = new RpcException(new Status(StatusCode.Unavailable, "the member does not respond"));
            foreach (ServerSideWatch waiting in _creations.Pending.Where(watch => watch.Owner is not null).ToList())
            {
                Retire();
                waiting.Owner?.Lose(waiting, failure);
            }

            if (Silence >= s_checkInterval + s_step + limit)
            {
                Fail(failure);
            }
        }

        (_awaitsResponse, _isHeard) = (true, false);
        _streams.After(s_step, _streams.Options.NetworkTime, () =>
        {
            _awaitsResponse = false;
            ExpectResponse(_isHeard ? 0 : silentSteps + 1);
        });
    }

    /// <param name="failure">Null if the stream has ended without an error.</param>
    private void Fail(RpcException? failure)
    {
        lock (_streams.Lock)
        {
            Close();

            // An error about a message that is too large does not say which watch it was for. So the watches ask for fragments,
            // and are spread over several new streams. If fragments do not help, that repeats until the culprit is alone on its
            // stream, and only it fails.
            ServerSideWatch[] watches = [.. _confirmed.Values, .. _creations.Pending];
            bool mayHelp = _added > 1 || watches.Any(watch => watch.Owner is { MayFragment: true, NeedsFragments: false });
            StreamGroup[]? groups = mayHelp && failure?.Is(ErrorTraits.TooLarge) == true
                ? [.. Enumerable.Range(0, SearchGroups).Select(_ => StreamGroup.Isolated())] : null;
            for (int index = 0; index < watches.Length; index++)
            {
                watches[index].Owner?.NeedsFragments |= groups is not null;
                watches[index].Owner?.Lose(watches[index], groups is null ? failure : null, groups?[index % SearchGroups]);
            }
        }
    }

    private void SendCancel(long id) => Send(new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = id } });

    private void Send(WatchRequest request) => _requests.Writer.TryWrite(request);

    private void Retire() => Interlocked.Exchange(ref _retired, null)?.Invoke();

    private void Close()
    {
        if (!_isClosed)
        {
            _isClosed = true;
            Retire();
            _heartbeatTimer?.Dispose();
            _checkTimer.Dispose();
            _requests.Writer.Complete();

            // Dispose the call outside the lock, because the HTTP handler may run continuations of other streams while it does
            // so.
            _ = Task.Run(_call.Dispose);
        }
    }
}
