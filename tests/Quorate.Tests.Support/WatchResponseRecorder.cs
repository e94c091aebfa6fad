using System.Collections.Concurrent;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Quorate.Protocol;

namespace Quorate.Tests.Support;

/// <summary>Records each watch response when the client has handled it, and asks for the next one.</summary>
internal sealed class WatchResponseRecorder : Interceptor
{
    private int _streams;

    public ConcurrentQueue<WatchResponse> Handled { get; } = [];

    /// <summary>The number of streams that the client has opened.</summary>
    public int Streams => Volatile.Read(ref _streams);

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        Interlocked.Increment(ref _streams);
        AsyncDuplexStreamingCall<TRequest, TResponse> call = continuation(context);
        return new(call.RequestStream, new Reader<TResponse>(call.ResponseStream, Handled), call.ResponseHeadersAsync,
            call.GetStatus, call.GetTrailers, call.Dispose);
    }

    private sealed class Reader<T>(IAsyncStreamReader<T> inner, ConcurrentQueue<WatchResponse> handled) : IAsyncStreamReader<T>
    {
        private WatchResponse? _last;

        public T Current => inner.Current;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            if (_last is not null)
            {
                handled.Enqueue(_last);
            }

            bool hasNext = await inner.MoveNext(cancellationToken);
            _last = hasNext ? (inner.Current as WatchResponse)?.Clone() : null;
            return hasNext;
        }
    }
}
