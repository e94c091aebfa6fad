using Grpc.Core;
using Grpc.Core.Interceptors;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Client.Watching;

/// <summary>
/// One watch on a <see cref="SharedWatchStream"/>. It is the innermost interceptor of a call, so to the reader, the namespace and
/// the user's interceptors, it looks like a stream that has only this watch.
/// </summary>
/// <param name="failures">The number of attempts of this watch that have failed in a row.</param>
internal sealed class WatchSubscription(WatchStreams streams, WatchRoute route, WatchLane lane, int failures)
    : Interceptor, IClientStreamWriter<WatchRequest>, IAsyncStreamReader<WatchResponse>
{
    /// <summary>The approximate memory of the objects of a response or an event, in bytes.</summary>
    private const int Overhead = 200;

    private readonly Queue<(WatchResponse Response, long Size)> _unread = new();
    private CallOptions _options;
    private CancellationTokenRegistration _cancellation;
    private TaskCompletionSource? _arrival;
    private RpcException? _failure;
    private long _unreadBytes;
    private bool _isDrained;

    public WatchRoute Route => route;

    public WatchLane Lane => lane;

    public int Failures => failures;

    /// <summary>Opens a real stream with the headers of this watch.</summary>
    public Func<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> Open { get; private set; } = null!;

    public WatchCreateRequest Request { get; private set; } = null!;

    public SharedWatchStream? Stream { get; private set; }

    /// <summary>The id that the member has given the watch.</summary>
    public long Id { get; set; }

    /// <summary>The watch's place among the confirmations of its stream, from 1; 0 until it is confirmed.</summary>
    public long Number { get; set; }

    public bool IsFull => _unreadBytes >= streams.BufferLimit;

    /// <summary>Whether the reader has handled everything, and waits for more.</summary>
    public bool IsWaiting => _arrival is { Task.IsCompleted: false };

    public bool HasEnded { get; private set; }

    /// <summary>The lane in which the watch should continue, if it had to leave its stream.</summary>
    public WatchLane? NextLane { get; private set; }

    /// <summary>After the last response, a header up to whose revision the watch has missed nothing.</summary>
    public ResponseHeader? Reached { get => _isDrained ? field : null; private set; }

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
            if (!HasEnded && message.CreateRequest is { } request)
            {
                Request = request;
                Stream = streams.StreamFor(this, _options);
                Stream.Add(this);
            }
            else if (!HasEnded)
            {
                Stream?.RequestProgress(this);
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
                if (_unread.TryDequeue(out (WatchResponse Response, long Size) next))
                {
                    Current = next.Response;
                    Count(-next.Size);
                    Stream!.NoteRead(this);
                    return true;
                }

                if (HasEnded)
                {
                    break;
                }

                Current = null!;
                arrival = (_arrival = new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            }

            await arrival.WaitAsync(cancellationToken).ConfigureAwait(false);
        }

        _isDrained = true;
        return _failure is null ? false : throw new RpcException(_failure.Status, _failure.Trailers);
    }

    /// <summary>Queues a response. The caller holds the lock.</summary>
    public void Deliver(WatchResponse response)
    {
        long size = response.CalculateSize() + (Overhead * (1L + response.Events.Count));
        _unread.Enqueue((response, size));
        Count(size);
        _arrival?.TrySetResult();
    }

    /// <summary>Takes the watch off its stream. The reader first gets what is queued. The caller holds the lock.</summary>
    public void End(RpcException? failure = null, WatchLane? nextLane = null)
    {
        if (!HasEnded)
        {
            (HasEnded, _failure, NextLane) = (true, failure, nextLane);
            Reached = Stream?.Remove(this);
            _arrival?.TrySetResult();
        }
    }

    private void Count(long bytes) => (_unreadBytes, streams.UnreadBytes) = (_unreadBytes + bytes, streams.UnreadBytes + bytes);

    private void Cancel()
    {
        _cancellation.Unregister();
        lock (streams.Lock)
        {
            End();
            Reached = null;
            _unread.Clear();
            Count(-_unreadBytes);
        }
    }
}
