using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>
/// A stream with many watches. It waits for a slow reader only if it has no other watch. It never resumes: when it
/// fails, each watch learns why, and its reader decides what to do. Callers hold the lock of <see cref="WatchStreams"/>.
/// </summary>
internal sealed class SharedWatchStream
{
    /// <summary>The watch id in the response to a progress request.</summary>
    public const long AllWatches = -1;

    /// <summary>The number of groups among which the watches are divided to find one whose messages are too large.</summary>
    private const int SearchGroups = 8;

    /// <summary>By default, nginx ends a stream after 1 MiB of requests. Cancellations and checks need the rest.</summary>
    private const int MaxCreationBytes = 256 * 1024;

    private static readonly TimeSpan s_checkInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_step = TimeSpan.FromMilliseconds(500);

    private readonly WatchStreams _streams;
    private readonly WatchRoute _route;
    private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _call;
    private readonly Channel<WatchRequest> _requests = Channel.CreateUnbounded<WatchRequest>(new() { SingleReader = true });
    private readonly Dictionary<long, MemberWatch> _confirmed = [];
    private readonly WatchCreations _creations;
    private readonly StreamProgress _progress;
    private readonly ITimer _checkTimer;
    private readonly ITimer? _heartbeatTimer;
    private Action? _retired;
    private int _added;
    private int _failures;
    private long _creationBytes;
    private long _confirmations;
    private long _answeredAt;
    private long _receivedAt;
    private long _revision;
    private bool _awaitsReport;
    private bool _awaitsResponse;
    private volatile bool _isHeard;
    private bool _isClosed;

    /// <param name="first">The subscription for which the stream is opened. The caller adds it.</param>
    /// <param name="retired">Called once, when the stream accepts no more watches.</param>
    public SharedWatchStream(WatchStreams streams, WatchSubscription first, object? group, Action retired)
    {
        (_streams, _route, _failures, Group, _retired) = (streams, first.Route, first.Failures, group, retired);
        _creations = new WatchCreations(Send, Answer);
        _progress = new StreamProgress(Time, Send);
        _call = ResponseActivity.Observe(first.Open, () => _isHeard = true);

        // The stream outlives its first watch, so it must not keep that caller's context.
        using AsyncFlowControl unrelated = ExecutionContext.SuppressFlow();
        _checkTimer = Time.CreateTimer(_ => Check(), null, s_checkInterval, s_checkInterval);
        _heartbeatTimer = first.Purpose != WatchPurpose.Cache ? null
            : Time.CreateTimer(_ => SendHeartbeat(), null, s_checkInterval / 2, s_checkInterval);
        _ = Task.Run(RunAsync);
    }

    /// <inheritdoc cref="WatchSubscription.Group"/>
    public object? Group { get; }

    public int Count { get; private set; }

    /// <summary>Whether the member has dropped a progress request, and has reported nothing since.</summary>
    public bool IsOverdue { get; private set; }

    /// <summary>Whether the member has just responded to a create request, so that a watch only waits for its turn.</summary>
    public bool IsCreating => Time.GetElapsedTime(Volatile.Read(ref _answeredAt)) < Endpoint.Patience;

    /// <summary>Whether the stream is not read, so that flow control holds back the member. It then gets no new watch.</summary>
    public bool IsPaused => _streams.Memory.PauseOf(this) is not null;

    private TimeProvider Time => _streams.Options.TimeProvider;

    private TimeSpan Silence => Time.GetElapsedTime(_receivedAt);

    public MemberWatch Add(WatchSubscription owner, WatchCreateRequest request)
    {
        var watch = new MemberWatch(this, owner, request);
        Count++;
        _creations.Add(watch);

        // The first attempt of a lone watch hinders nobody, so it may wait until the first check.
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

    /// <summary>Cancels a watch. Returns the header of the latest progress report that holds for it, if any.</summary>
    public ResponseHeader? Remove(MemberWatch watch)
    {
        bool isSpent = watch.Owner!.IsDisplaced || watch.Owner.Stream != this || IsPaused;
        watch.IsRemoved = true;
        if (watch.Number > 0)
        {
            // Also after a compaction: until then the member keeps the watch, and reports no progress (spec 02 §7.4).
            _confirmed.Remove(watch.Id);
            SendCancel(watch.Id);
        }

        // A stream that works stays until the next check, because locks open and close watches in quick succession.
        if (--Count == 0 && (isSpent || _confirmations == 0 || _retired is null || _streams.AreMany))
        {
            Close();
        }

        return _progress.Remove(watch);
    }

    /// <summary>Passes the next progress report to a watch. It has the revision 0 if the other side sends none.</summary>
    public void RequestProgress(MemberWatch watch)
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
                Task? pause;
                lock (_streams.Lock)
                {
                    Receive(_call.ResponseStream.Current);
                    _streams.Memory.EnforceLimit();
                    pause = _streams.Memory.PauseOf(this);
                }

                await (pause ?? Task.CompletedTask).ConfigureAwait(false);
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
            // The call has ended. Its responses, which may still be unread, end with the better reason.
            await Task.Delay(Endpoint.Patience, Time).ConfigureAwait(false);
            Fail(error as RpcException);
        }
    }

    private void Receive(WatchResponse response)
    {
        (_isHeard, _receivedAt, _revision) = (true, Time.GetTimestamp(), Math.Max(_revision, response.Header?.Revision ?? 0));
        if (response.Created)
        {
            Volatile.Write(ref _answeredAt, _receivedAt);
            _creations.Receive(response);
            return;
        }

        MemberWatch? watch = _confirmed.GetValueOrDefault(response.WatchId);
        _progress.Note(response, watch, _confirmations);
        if (watch?.Owner is { IsFull: true, Purpose: WatchPurpose.Events } slow && response.Events.Count > 0)
        {
            // The reader continues alone. Caches and locks stay, because they would have to read their state again.
            slow.Lose(watch, nextGroup: new object());
        }

        watch?.Owner?.Receive(watch, response);
        if (Count == 1 && watch?.Owner is { NeedsPause: true } lone && lone.Stream == this)
        {
            _streams.Memory.Pause(lone);
        }

        if (_awaitsReport && response is { Canceled: false, Events.Count: 0 })
        {
            (_failures, _awaitsReport, IsOverdue) = (IsOverdue ? _failures : 0, false, false);
            if (Group is not null)
            {
                // Where each watch gets a notice of its own, it knows its revision already.
                _confirmed.Values.ToList().ForEach(caughtUp => caughtUp.Owner?.Settle(
                    response.WatchId == AllWatches ? _progress.ReachedBy(caughtUp)?.Revision : 0, _revision));
            }
        }
    }

    private void Answer(MemberWatch watch, WatchResponse response)
    {
        if (!response.Canceled && !_creations.EchoesIds)
        {
            // etcd's proxy confirms watches in any order, and ends a whole stream when one short queue overflows.
            _route.Connection.ChoosesWatchIds = true;
            Retire();
            _creations.Pending.ToList().ForEach(other => other.Owner?.Lose(other, nextGroup: new object()));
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

    /// <summary>The liveness check of all watches. Its traffic also keeps proxies from closing the stream as idle.</summary>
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
                // etcd's proxy only logs an error for a progress request. Cancelling an unknown watch has no effect.
                SendCancel(long.MaxValue);
                ExpectResponse();
            }
        }

        // If the whole connection is silent, the watches need another to resume on. HTTP/2's pings take twice as long.
        _ = _route.Endpoint.ExpectResponseAsync();
    }

    /// <summary>
    /// An interrupted cache has to read its range again. So its stream gets a response between the checks too, which leaves more
    /// of the allowed silence for a stall. Naming one watch spares a proxy the work for all others.
    /// </summary>
    private void SendHeartbeat()
    {
        lock (_streams.Lock)
        {
            if (_creations.EchoesIds && !IsPaused)
            {
                Send(ProgressScope.RequestFor(_confirmed.Keys.Take(1)));
            }
        }
    }

    /// <summary>
    /// Requests progress until the member reports it. A member drops the request while any watch of the stream catches up, or
    /// waits for its first revision (spec 02 §7.5). New watches therefore avoid an overdue stream, and waiting ones are rewound.
    /// </summary>
    private void Ask(int attempt)
    {
        const int LastAttempt = 6;
        if (!_awaitsReport || _isClosed || IsPaused)
        {
            return;
        }

        if (attempt == 1 && Silence >= s_step && !_creations.IsWaiting && _confirmed.Values.FirstOrDefault() is { } any)
        {
            // Silence proves nothing yet. But a live member refuses an empty range, with any token, and tells its revision.
            // A key that the user may not read would be audited as a denial. The end 0 would mean all keys. Recent etcd
            // refuses a negative revision before it looks at the token, and so logs nothing if that has expired.
            ByteString key = any.Request.Key.Span is [] or [0] ? ByteString.CopyFrom(1) : any.Request.Key;
            _creations.Add(new MemberWatch(this, owner: null, new() { Key = key, RangeEnd = key, StartRevision = -1 }));
        }

        IsOverdue |= attempt > 0;
        ExpectResponse();
        if (attempt < LastAttempt)
        {
            _streams.After(s_step, Time, () => Ask(attempt + 1));
            Send(ProgressScope.RequestFor([]));
        }
        else if (!_creations.IsWaiting)
        {
            _confirmed.Values.ToList().ForEach(watch => watch.Owner?.Rewind(watch, _revision));
        }
    }

    /// <summary>
    /// Fails the stream if it stays silent while it owes the response to a create request. Nothing else on the connection counts,
    /// because a load balancer responds also when this member hangs. Counting in steps ignores a pause of this process.
    /// </summary>
    private void ExpectResponse(int silentSteps = 0)
    {
        if (_awaitsResponse || !_creations.IsWaiting || _isClosed || IsPaused)
        {
            return;
        }

        // The limit grows, so that an overloaded member is given enough time in the end.
        TimeSpan limit = _route.Endpoint.Limit(1 << Math.Min(_failures, 5));
        if (silentSteps * s_step > limit)
        {
            // New watches lose nothing by leaving. Running ones wait as long as if the silence had begun right after a check.
            var failure = new RpcException(new Status(StatusCode.Unavailable, "the member does not respond"));
            foreach (MemberWatch waiting in _creations.Pending.Where(watch => watch.Owner is not null).ToList())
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

            // The error does not name its watch. So the watches are divided again and again, until that one fails alone.
            object[]? groups = _added > 1 && failure?.Is(ErrorTraits.TooLarge) == true
                ? [.. Enumerable.Range(0, SearchGroups).Select(_ => new object())] : null;
            MemberWatch[] watches = [.. _confirmed.Values, .. _creations.Pending];
            for (int index = 0; index < watches.Length; index++)
            {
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
            _streams.Memory.Unpause(this);
            _heartbeatTimer?.Dispose();
            _checkTimer.Dispose();
            _requests.Writer.Complete();

            // Not under the lock, because the HTTP handler may run continuations of other streams.
            _ = Task.Run(_call.Dispose);
        }
    }
}
