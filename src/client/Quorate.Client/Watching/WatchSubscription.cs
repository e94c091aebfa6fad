using System.Runtime.CompilerServices;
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
    /// A move is given up after this many periodic checks, because it doubles the watch's traffic. An idle watch needs two, until
    /// a progress report is accepted. A busy one never finishes if its current stream always lags behind the other.
    /// </summary>
    private const int MaxChecksOfMove = 3;

    /// <summary>The average size of events from which a fragment holds so few of them that etcd builds it quickly.</summary>
    private const int LargeEventBytes = 1024;

    private readonly LinkedList<(WatchResponse Response, long Size, int Message)> _unread = new();
    private readonly ArrivalSignal _arrival = new();

    /// <summary>An empty node of <c>_unread</c>. A reader that keeps up needs no other.</summary>
    private LinkedListNode<(WatchResponse Response, long Size, int Message)>? _spare;
    private CallOptions _options;
    private CancellationTokenRegistration _cancellation;
    private RpcException? _failure;
    private ResponseHeader? _reached;
    private ServerSideWatch? _watch;
    private ServerSideWatch? _successor;

    /// <summary>
    /// <c>Now</c> is the first revision that has not been delivered. <c>AtMove</c> is the value that it had when a successor last
    /// took over; the successor's events before that revision are duplicates.
    /// </summary>
    private (long Now, long AtMove) _next;

    /// <summary>The newest header that the current stream had carried when the last move began.</summary>
    private ResponseHeader? _beforeMove;
    private int _checksOfMove;
    private int _messages;
    private bool _hasDroppedSmallEvents;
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
    /// The bytes that wait behind the oldest unread message of the member, which may consist of many batches. A single large
    /// message, such as a replay, does not show that the reader is slow.
    /// </summary>
    public long Backlog { get; set; }

    /// <summary>
    /// Whether the watch asks the member to divide large responses. It does so only after a response has proved too large, for
    /// the receive limit or for the memory, because etcd can take many seconds to divide one that has many small events.
    /// </summary>
    public bool NeedsFragments { get => field && MayFragment; set; }

    /// <summary>Whether fragments are an option. For a cache, it is quicker to read the range again.</summary>
    public bool MayFragment => purpose != WatchPurpose.Cache;

    /// <summary>Whether the watch is among the settled ones, and is not being moved.</summary>
    public bool IsSettled => Group == Settled && _successor is null;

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
                request.Fragment = NeedsFragments;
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

    /// <param name="cancellationToken">Ends the whole call, as in gRPC's own reader.</param>
    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        using CancellationTokenRegistration ending =
            cancellationToken.UnsafeRegister(static self => ((WatchSubscription)self!).Cancel(), this);
        bool hasResponse = await NextAsync().ConfigureAwait(false);
        if (!hasResponse)
        {
            cancellationToken.ThrowIfCancellationRequested();
        }

        return hasResponse;
    }

    /// <summary>Like <see cref="MoveNext"/>, without an allocation, for a caller that awaits the result once.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<bool> NextAsync()
    {
        while (true)
        {
            ValueTask arrival;
            lock (streams.Lock)
            {
                if (_unread.First?.Value is var (response, size, _))
                {
                    Current = response;
                    _spare = _unread.First;
                    _spare.Value = default;
                    _unread.RemoveFirst();
                    streams.Memory.Count(this, -size);
                    if (Backlog > 0 && Backlog == UnreadBytes)
                    {
                        // The reader has finished one message, so the next one no longer waits behind another.
                        streams.Memory.Count(this, 0, -SizeOfOldestMessage());
                    }

                    return true;
                }

                if (_hasEnded)
                {
                    break;
                }

                Current = null!;
                IsWaiting |= _watch is { Number: > 0 };
                arrival = _arrival.WaitAsync();
            }

            await arrival.ConfigureAwait(false);
        }

        _isDrained = true;
        return _failure is null ? false : throw new RpcException(_failure.Status, _failure.Trailers);
    }

    public void Receive(ServerSideWatch watch, WatchResponse response)
    {
        if (watch.Request.StartRevision == 0 && response.CompactRevision > 0 && response.CompactRevision <= _next.Now)
        {
            // A move has started the watch too early, on a member that lagged. Nothing that the reader needs is compacted.
            Lose(watch, nextGroup: Group);
        }
        else if (response.Canceled)
        {
            if (watch == _watch)
            {
                Deliver(response);
            }

            Lose(watch);
        }
        else if (response.Created && watch == _successor
            && (response.Header.ClusterId != _beforeMove!.ClusterId || response.Header.Revision < _beforeMove.Revision))
        {
            // Behind a load balancer, the other stream may lead to another cluster or a restored one, whose changes do not
            // continue ours.
            PostponeMove();
        }
        else if (response.Created)
        {
            ConfirmedAt = Math.Max(ConfirmedAt, response.Header.Revision);
            watch.Start = watch.Request.StartRevision > 0 ? watch.Request.StartRevision : response.Header.Revision + 1;
            if (watch == _watch)
            {
                _next.Now = watch.Start;
                Deliver(response);
                if (Group == CatchingUp && failures == 0 && !route.Connection.ChoosesWatchIds)
                {
                    // Do not leave a start in the far future to the periodic check, by which the token may have expired.
                    Rewind(ConfirmedAt + 1);
                }
            }
        }
        else if (response.Events.Count > 0 && watch == _watch)
        {
            DeliverEvents(watch, response);
        }
        else if (response.Events.Count > 0)
        {
            // The successor is ahead, so the current watch has yet to deliver these events.
            watch.Start = Math.Max(watch.Start, response.Events[^1].Kv.ModRevision + 1);
        }
        else if (watch == _watch && response.Header.Revision + 1 >= _next.AtMove)
        {
            _next.Now = Math.Max(_next.Now, response.Header.Revision + 1);
            Deliver(response);
        }

        TryCompleteMove();
    }

    public void Deliver(WatchResponse response, bool isBacklog = false)
    {
        long size = IsWaiting || response.Created ? 0 : response.CalculateSize() + (Overhead * (1L + response.Events.Count));
        size = Math.Min(size, streams.Memory.MaxCharge);
        IsWaiting &= response.Created;
        _unread.AddLast(_spare ?? new(default));
        _unread.Last!.Value = (response, size, _messages);
        _spare = null;
        streams.Memory.Count(this, size, isBacklog || Backlog > 0 ? size : 0);
        _arrival.Wake();
    }

    /// <summary>
    /// If the unread responses exceed the given bytes, drops the newest ones and ends the subscription. No event is lost: the
    /// reader takes the older responses, and then reopens the watch after the last of them. The recorded progress is discarded,
    /// because resuming from there would skip the dropped responses.
    /// </summary>
    public void Trim(long bytes)
    {
        while (UnreadBytes > bytes)
        {
            Lose(_watch, nextGroup: CatchingUp);
            (WatchResponse dropped, long size, _) = _unread.Last!.Value;
            _hasDroppedSmallEvents |= size < (long)LargeEventBytes * dropped.Events.Count;
            (_reached, Group, NeedsFragments) = (null, CatchingUp, !_hasDroppedSmallEvents);
            streams.Memory.Count(this, -size);
            _unread.RemoveLast();
        }
    }

    /// <summary>
    /// Moves a watch that has caught up to the stream of up-to-date watches, once its reader has taken everything. A watch in the
    /// group <c>CatchingUp</c> that has had no events stays there, unless the client moved it there earlier: it may then occupy a
    /// stream of its own, which should be freed.
    /// </summary>
    public void Settle()
    {
        TryCompleteMove();
        if (_successor is not null && ++_checksOfMove >= MaxChecksOfMove)
        {
            Lose(_successor);
        }
        else if (_successor is null && !IsSettled && UnreadBytes == 0 && !Group.IsPermanent
            && (_hasEvents || WasDisplaced || Group != CatchingUp))
        {
            BeginMove(streams.StreamFor(this, Settled, _options));
        }
    }

    /// <summary>
    /// Restarts the watch at the member's next change if it waits for a revision after the given one, because etcd sends no
    /// progress reports on a stream with such a watch. Events before the requested revision are filtered out.
    /// </summary>
    public void Rewind(long revision)
    {
        if (_watch!.Request.StartRevision > revision && _successor is null)
        {
            BeginMove(_watch.Stream);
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
            _arrival.Wake();
        }
    }

    /// <summary>Adds up the unread batches that came from the same message of the member as the oldest one.</summary>
    private long SizeOfOldestMessage() =>
        _unread.TakeWhile(each => each.Message == _unread.First!.Value.Message).Sum(each => each.Size);

    private void DeliverEvents(ServerSideWatch watch, WatchResponse response)
    {
        _messages++;
        bool isBacklog = UnreadBytes > 0, isSlow = Backlog > streams.Memory.MaxBacklog;
        if (watch.IsOneChange(response, from: _next.AtMove))
        {
            DeliverBatch(response, isBacklog);
        }
        else
        {
            foreach (WatchResponse batch in watch.Batch(response, from: _next.AtMove))
            {
                DeliverBatch(batch, isBacklog);
            }
        }

        // A slow reader's watch leaves its stream, and is reopened when the reader has taken everything. Watches of caches and
        // locks stay, because their owners would have to read their state again.
        if (isSlow && purpose == WatchPurpose.Events)
        {
            Lose(watch, nextGroup: CatchingUp);
        }
    }

    private void DeliverBatch(WatchResponse batch, bool isBacklog)
    {
        _next.Now = batch.Events[^1].Kv.ModRevision + 1;
        _hasEvents = true;
        Deliver(batch, isBacklog);
    }

    /// <summary>
    /// Creates a second watch, the successor, while the current one keeps delivering. The successor starts with the member's next
    /// change, so it needs no history and holds up no progress report. If the member refuses it, the current watch stays, and the
    /// move is not retried.
    /// </summary>
    private void BeginMove(SharedWatchStream target)
    {
        (_beforeMove, _checksOfMove) = (Stream!.Newest, 0);
        _successor = target.Add(this, new WatchCreateRequest(_watch!.Request) { StartRevision = 0, Fragment = false });
    }

    /// <summary>Cancels the successor, and lets a later check try again.</summary>
    private void PostponeMove()
    {
        Lose(_successor);
        _successor = null;
    }

    /// <summary>
    /// Replaces the current watch once it has delivered everything before the successor's <c>Start</c>, as its events or an
    /// accepted progress report prove. So no event is lost. Its position is recorded in <c>_next.AtMove</c>, and the successor's
    /// events before that position are dropped, so none is repeated.
    /// </summary>
    private void TryCompleteMove()
    {
        if (_successor is { Number: > 0, IsRemoved: false } successor && _watch is { } current
            && (successor.Start <= _next.Now || successor.Start <= current.Stream.ReachedBy(current)?.Revision + 1))
        {
            (_watch, _successor, _next.AtMove) = (successor, null, _next.Now);
            (Group, NeedsFragments) = (successor.Stream.Group, false);
            _reached = current.Stream.Remove(current) ?? _reached;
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
