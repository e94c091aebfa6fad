using Grpc.Core;
using Quorate.Http.Callers;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>
/// Received requests of a stream that the handler has not read yet. They count as memory of the call, and are parsed when they
/// are read. Reading a request reopens the client's flow-control window.
/// </summary>
internal sealed class UnreadRequestQueue<T>(GrpcCall call, RequestParser<T> parser) : IAsyncStreamReader<T>
    where T : class
{
    /// <summary>The memory of a queued request in bytes, apart from its content.</summary>
    private const int Overhead = 64;

    /// <summary>
    /// One HTTP/2 frame can contain thousands of requests. The handler yields its thread once in this many reads, so that it does
    /// not hold up other calls.
    /// </summary>
    private const int RequestsInARow = 128;

    private readonly Lock _gate = new();
    private readonly Queue<(ArraySegment<byte> Frame, int Unread)> _requests = new(1);

    /// <summary>
    /// The signal on which the handler waits while the queue is empty; null if no read has waited since the last change.
    /// <c>Add</c> and <c>End</c> complete it, and the handler continues on their thread.
    /// </summary>
    private TaskCompletionSource? _changed;
    private Exception? _error;
    private bool _hasEnded;
    private int _currentSize;
    private uint _read;

    public T Current { get; private set; } = null!;

    /// <param name="frame">The message with its prefix, in <see cref="PooledBytes"/>.</param>
    /// <param name="unread">The number of bytes by which to reopen the client's window when the request is read.</param>
    public void Add(ArraySegment<byte> frame, int unread)
    {
        if (!call.Stream.TryCharge(SizeOf(frame)))
        {
            End(MemoryBudgetError.Error());
            return;
        }

        TaskCompletionSource? changed;
        lock (_gate)
        {
            if (_hasEnded)
            {
                call.Stream.Release(SizeOf(frame));
                return;
            }

            _requests.Enqueue((frame, unread));
            (changed, _changed) = (_changed, null);
        }

        changed?.SetResult();
    }

    /// <summary>
    /// Ends the queue, so that later requests are dropped. If the first call gives an error, the read after the last queued
    /// request throws it.
    /// </summary>
    public void End(Exception? error)
    {
        TaskCompletionSource? changed;
        lock (_gate)
        {
            (_error, _hasEnded) = (_hasEnded ? _error : error, true);
            (changed, _changed) = (_changed, null);
        }

        changed?.SetResult();
    }

    /// <remarks>
    /// This is not an async method, because an async method could report an error at the end of the stream only by throwing it. A
    /// throw costs more than everything else that ending a stream takes.
    /// </remarks>
    public Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return Task.FromCanceled<bool>(cancellationToken);
        }

        (ArraySegment<byte> Frame, int Unread) next;
        lock (_gate)
        {
            if (!_requests.TryDequeue(out next))
            {
                return _hasEnded ? EndResult() : WaitAsync(cancellationToken);
            }
        }

        return ReadAsync(next.Frame, next.Unread);
    }

    private Task<bool> EndResult() => _error is null ? Task.FromResult(false) : Task.FromException<bool>(_error);

    private Task<bool> WaitAsync(CancellationToken cancellation)
    {
        _changed = new TaskCompletionSource();
        return _changed.Task.ContinueWith(static (_, queue) => ((UnreadRequestQueue<T>)queue!).MoveNext(CancellationToken.None),
            this,
            cancellation, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default).Unwrap();
    }

    private async Task<bool> ReadAsync(ArraySegment<byte> frame, int unread)
    {
        if (++_read % RequestsInARow == 0)
        {
            await Task.Yield();
        }

        call.Stream.Refill(unread);
        if (parser.TryParse(frame, call, out int size) is not { } request)
        {
            // The request is too large to parse at once, and needs turns of the fair scheduler. Wait for them with a new job,
            // because the call's own job may be in use for a response.
            (request, size) = await parser.ParseAsync(frame, call, call.Account.StartJob()).ConfigureAwait(false);
        }

        call.Stream.Release(_currentSize + SizeOf(frame));
        OutputBuffer.Return(frame.Array!);
        call.Stream.Charge(size);
        (Current, _currentSize) = (request, size);
        return true;
    }

    private static int SizeOf(ArraySegment<byte> frame) => Overhead + frame.Array!.Length;
}
