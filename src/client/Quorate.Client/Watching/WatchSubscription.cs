using Grpc.Core;
using Grpc.Core.Interceptors;
using Quorate.Protocol;
using static Quorate.Client.Watching.StreamGroup;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Client.Watching;

/// <summary>
/// One watch on a <see cref="SharedWatchStream"/>. It is the innermost interceptor of a call, so to the reader, the namespace and
/// the user's interceptors, it looks like a stream that has only this watch. The methods that streams call need
/// the lock of <see cref="WatchStreamPool"/>.
/// </summary>
/// <param name="failures">The number of attempts of this watch that have failed in a row.</param>
internal sealed class WatchSubscription(WatchStreamPool streams, WatchEndpointAndToken route, WatchPurpose purpose, int failures)
    : Interceptor, IClientStreamWriter<WatchRequest>, IAsyncStreamReader<WatchResponse>
{
    /// <summary>
    /// The estimated bytes that the .NET objects of a response, or of one event, need on top of its serialized size.
    /// </summary>
    private const int Overhead = 200;

    /// <summary>
    /// A watch may buffer a sixteenth of the memory that all watches share; that sixteenth is 4 MiB by default. Beyond that, a
    /// watch with the purpose <c>Events</c> leaves a shared stream, so that it delays no other watch. It is reopened when its
    /// reader has taken the buffered responses.
    /// </summary>
    private const int BufferDivisor = 16;

    /// <summary>
    /// When a watch is moved, a second one, its successor, is created at the member. This is how long the successor must exist
    /// before it replaces the current watch, unless it delivers events earlier. A member first confirms a watch whose start
    /// revision is compacted, and cancels it only later; etcd checks for that every 100 ms.
    /// </summary>
    private static readonly TimeSpan s_trial = TimeSpan.FromSeconds(1);

    private readonly LinkedList<(WatchResponse Response, long Size)> _unread = new();
    private CallOptions _options;
    private CancellationTokenRegistration _cancellation;
    private TaskCompletionSource? _arrival;
    private RpcException? _failure;
    private ResponseHeader? _reached;
    private ServerSideWatch? _watch;
    private ServerSideWatch? _successor;

    /// <summary>
    /// <c>Now</c> is the first revision that has not been delivered. <c>AtMove</c> is the value that it had when a successor last
    /// took over; the successor's events before that revision are duplicates.
    /// </summary>
    private (long Now, long AtMove) _next;
    private bool _hasEvents;
    private bool _hasEnded;
    private bool _isDrained;

    public WatchEndpointAndToken Route => route;

    public WatchPurpose Purpose => purpose;

    public int Failures => failures;

    public required StreamGroup Group { get; set; }

    /// <summary>
    /// Whether the client has ended the subscription in order to move the watch to another stream. The reader then reopens the
    /// watch on a stream of its <see cref="Group"/>.
    /// </summary>
    public bool IsDisplaced { get; private set; }

    /// <summary>
    /// Whether this subscription replaces one that the client itself ended to move the watch to another stream.
    /// </summary>
    public bool WasDisplaced { get; init; }

    /// <summary>
    /// Whether the reader is waiting and will take the next response at once. That response does not count against the memory
    /// limit and is never dropped, so every watch makes progress however full the memory is.
    /// </summary>
    public bool IsWaiting { get; set; }

    /// <summary>Opens a gRPC stream to a member with the headers of this watch. Other watches may then share it.</summary>
    public Func<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> Open { get; private set; } = null!;

    public SharedWatchStream? Stream => _watch?.Stream;

    public long UnreadBytes { get; set; }

    /// <summary>
    /// Whether the unread responses exceed a sixteenth of the memory that all watches share. The reader then counts as slow, and
    /// its watch may be moved to another stream or paused.
    /// </summary>
    public bool IsFull => UnreadBytes > streams.Memory.CommonBytes / BufferDivisor;

    /// <summary>
    /// Whether the client should stop reading the stream until this watch's reader has taken more. A watch that is not settled
    /// gets a much smaller buffer, because its HTTP/2 window already holds the data that follows.
    /// </summary>
    public bool NeedsPause => Group == Settled ? IsFull : UnreadBytes > streams.Memory.CommonBytes / 1024;

    /// <summary>
    /// The highest revision in the headers of the member's confirmations of this watch; 0 before the first one. A progress report
    /// up to that revision may have been made before the watch existed.
    /// </summary>
    public long ConfirmedAt { get; private set; }

    /// <summary>
    /// A header up to whose revision the watch has missed no event; null if none is known. It is available only once the
    /// subscription has ended and the reader has taken every queued response, because resuming there earlier would skip them.
    /// </summary>
    public ResponseHeader? Reached => _isDrained ? _reached : null;

    public WatchResponse Current { get; private set; } = null!;

    public WriteOptions? WriteOptions { get; set; }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        _options = context.Options.WithCancellationToken(default);
        Open = () => (AsyncDuplexStreamingCall<WatchRequest, WatchResponse>)(object)continuation(
            new(context.Method, context.Host, _options));
        _cancellation = context.Options.CancellationToken.UnsafeRegister(_ => Cancel(), null);
        return new((IClientStreamWriter<TRequest>)(object)this, (IAsyncStreamReader<TResponse>)(object)this,
            Task.FromResult(Metadata.Empty), () => _failure?.Status ?? Status.DefaultSuccess,
            () => _failure?.Trailers ?? Metadata.Empty, Cancel);
    }

    public Task WriteAsync(WatchRequest message) => WriteAsync(message, CancellationToken.None);

    public Task WriteAsync(WatchRequest message, CancellationToken cancellationToken)
    {
        lock (streams.Lock)
        {
            if (!_hasEnded && message.CreateRequest is { } request)
            {
                _watch = streams.StreamFor(this, Group, _options).Add(this, request);
            }
            else if (!_hasEnded && _watch is { Number: > 0 })
            {
                _watch.Stream.RequestProgress(_watch);
            }
        }

        return Task.CompletedTask;
    }

    public Task CompleteAsync() => Task.CompletedTask;

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        while (true)
        {
            Task arrival;
            lock (streams.Lock)
            {
                if (_unread.First?.Value is var (response, size))
                {
                    Current = response;
                    _unread.RemoveFirst();
                    streams.Memory.Count(this, -size);
                    if (!NeedsPause && !_hasEnded)
                    {
                        streams.Memory.Unpause(Stream!);
                    }

                    return true;
                }

                if (_hasEnded)
                {
                    break;
                }

                Current = null!;
                IsWaiting |= _watch is { Number: > 0 };
                arrival = (_arrival = new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            }

            await arrival.WaitAsync(cancellationToken).ConfigureAwait(false);
        }

        _isDrained = true;
        return _failure is null ? false : throw new RpcException(_failure.Status, _failure.Trailers);
    }

    public void Receive(ServerSideWatch watch, WatchResponse response)
    {
        if (response.Canceled)
        {
            if (watch == _watch)
            {
                Deliver(response);
            }

            Lose(watch);
        }
        else if (response.Created)
        {
            ConfirmedAt = Math.Max(ConfirmedAt, response.Header.Revision);
            watch.Start = watch.Request.StartRevision > 0 ? watch.Request.StartRevision : response.Header.Revision + 1;
            if (watch == _successor)
            {
                streams.After(s_trial, streams.Options.TimeProvider, () => SwitchToSuccessor(watch));
                return;
            }

            _next.Now = watch.Start;
            Deliver(response);
            if (Group == CatchingUp && failures == 0 && watch.Start > ConfirmedAt + 1 && !route.Connection.ChoosesWatchIds)
            {
                // The watch starts beyond the member's next revision, which would block progress reports on this stream. Restart
                // it at the current revision now, and not at the next periodic check, when its token may have expired.
                Rewind(watch, ConfirmedAt);
            }
        }
        else if (response.Events.Count > 0)
        {
            SwitchToSuccessor(watch);
            foreach (WatchResponse batch in watch.Batch(response, from: _next.AtMove))
            {
                (_next.Now, _hasEvents) = (batch.Events[^1].Kv.ModRevision + 1, true);
                Deliver(batch);
            }
        }
        else if (watch == _watch && response.Header.Revision + 1 >= _next.AtMove)
        {
            _next.Now = Math.Max(_next.Now, response.Header.Revision + 1);
            Deliver(response);
        }
    }

    public void Deliver(WatchResponse response)
    {
        long size = IsWaiting || response.Created ? 0 : response.CalculateSize() + (Overhead * (1L + response.Events.Count));

        // A revision cannot be split, so its reader needs that memory in any case. Count a response as at most just over half of
        // the memory that all watches share: then one response of any size fits, but two huge ones do not.
        size = Math.Min(size, (streams.Memory.CommonBytes / 2) + 1);
        IsWaiting &= response.Created;
        _unread.AddLast((response, size));
        streams.Memory.Count(this, size);
        _arrival?.TrySetResult();
    }

    /// <summary>
    /// Drops the newest unread response to free memory, and ends the subscription. No event is lost: the reader takes the older
    /// responses, and then reopens the watch after the last of them. The recorded progress is discarded, because resuming from
    /// there would skip the dropped response.
    /// </summary>
    public void DropNewest()
    {
        Lose(_watch, nextGroup: CatchingUp);
        (_reached, Group) = (null, CatchingUp);
        streams.Memory.Count(this, -_unread.Last!.Value.Size);
        _unread.RemoveLast();
    }

    /// <summary>
    /// Moves a watch that has caught up to the stream of up-to-date watches, once its reader has taken everything. A watch in the
    /// group <c>CatchingUp</c> that has had no events stays there, unless the client moved it there earlier: it may then occupy a
    /// stream of its own, which should be freed.
    /// </summary>
    /// <param name="reached">
    /// A recent revision up to which the watch has missed nothing. The moved watch starts there, because the revision of its last
    /// event may be compacted. It is 0 if the watch's own position is recent enough. With null, no such revision is known yet,
    /// and the watch is not moved.
    /// </param>
    /// <param name="revision">
    /// The highest revision that the member has sent on the stream. A watch from <c>CatchingUp</c> starts no later, because a
    /// future start revision would block the progress reports of its new stream.
    /// </param>
    public void Settle(long? reached, long revision)
    {
        if (reached is not null && UnreadBytes == 0 && (_hasEvents || WasDisplaced || Group != CatchingUp) && _successor is null)
        {
            long start = Math.Max(_next.Now, reached.Value);
            Move(streams.StreamFor(this, Settled, _options), Group == CatchingUp ? Math.Min(start, revision) : start);
        }
    }

    /// <summary>
    /// Restarts a watch that waits for a future revision at the member's current one, because the member sends no progress
    /// reports on a stream with such a watch. Events before the requested revision are filtered out. Isolated watches are left
    /// alone: their group may serve to find which watch got an oversized message, and that may be the current revision.
    /// </summary>
    public void Rewind(ServerSideWatch watch, long revision)
    {
        if (revision > 0 && watch.Start > revision && (Group == Settled || Group == CatchingUp) && _successor is null)
        {
            Move(watch.Stream, revision);
        }
    }

    /// <summary>
    /// Takes a watch off its stream, and abandons any move in progress. If it is the current watch, and not the successor created
    /// for a move, the subscription ends once the reader has taken the queued responses.
    /// </summary>
    public void Lose(ServerSideWatch? watch, RpcException? failure = null, StreamGroup? nextGroup = null)
    {
        if (_successor is { IsRemoved: false })
        {
            _successor.Stream.Remove(_successor);
        }

        if (watch == _watch && !_hasEnded)
        {
            (_hasEnded, _failure, IsDisplaced, Group) = (true, failure, nextGroup is not null, nextGroup ?? Group);
            _reached = watch?.Stream.Remove(watch) ?? _reached;
            _arrival?.TrySetResult();
        }
    }

    /// <summary>
    /// Moves the watch by creating a second one, the successor, while the current watch keeps delivering. If the member refuses
    /// the successor, the current watch stays, and the move is not retried. The successor starts no later than the first revision
    /// that can have an undelivered event, so no event is lost. At the switch, the current watch is cancelled and its position is
    /// recorded in <c>_next.AtMove</c>. The successor's events before that position are dropped, so none is repeated.
    /// </summary>
    private void Move(SharedWatchStream target, long start) =>
        _successor = target.Add(this, new WatchCreateRequest(_watch!.Request) { StartRevision = start });

    private void SwitchToSuccessor(ServerSideWatch watch)
    {
        if (watch == _successor && !watch.IsRemoved)
        {
            ServerSideWatch predecessor = _watch!;
            (_watch, _successor, Group, _next.AtMove) = (watch, null, watch.Stream.Group, _next.Now);
            _reached = predecessor.Stream.Remove(predecessor) ?? _reached;
        }
    }

    private void Cancel()
    {
        _cancellation.Unregister();
        lock (streams.Lock)
        {
            Lose(_watch);
            _reached = null;
            _unread.Clear();
            streams.Memory.Count(this, -UnreadBytes);
        }
    }
}
