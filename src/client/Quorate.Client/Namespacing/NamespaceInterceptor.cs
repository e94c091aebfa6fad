using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Quorate.Client.Namespacing;

/// <summary>Adds the prefix of a namespace to the keys in every request, and removes it from the keys in every answer.</summary>
internal sealed class NamespaceInterceptor(KeyNamespace keys) : Interceptor
{
    /// <param name="keys">Null for the whole keyspace.</param>
    public static CallInvoker Apply(KeyNamespace? keys, CallInvoker calls) =>
        keys is null ? calls : calls.Intercept(new NamespaceInterceptor(keys));

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context, AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        AsyncUnaryCall<TResponse> call = continuation(keys.Enter(request), context);
        return new AsyncUnaryCall<TResponse>(LeaveAsync(call.ResponseAsync), call.ResponseHeadersAsync, call.GetStatus,
            call.GetTrailers, call.Dispose);
    }

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncServerStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        AsyncServerStreamingCall<TResponse> call = continuation(keys.Enter(request), context);
        return new AsyncServerStreamingCall<TResponse>(new Reader<TResponse>(call.ResponseStream, keys),
            call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers, call.Dispose);
    }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        AsyncDuplexStreamingCall<TRequest, TResponse> call = continuation(context);
        return new AsyncDuplexStreamingCall<TRequest, TResponse>(new Writer<TRequest>(call.RequestStream, keys),
            new Reader<TResponse>(call.ResponseStream, keys), call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers,
            call.Dispose);
    }

    private async Task<T> LeaveAsync<T>(Task<T> response)
        where T : class
    {
        T answer = await response.ConfigureAwait(false);
        keys.Leave(answer);
        return answer;
    }

    private sealed class Reader<T>(IAsyncStreamReader<T> inner, KeyNamespace keys) : IAsyncStreamReader<T>
        where T : class
    {
        public T Current => inner.Current;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            bool isThere = await inner.MoveNext(cancellationToken).ConfigureAwait(false);
            if (isThere)
            {
                keys.Leave(inner.Current);
            }

            return isThere;
        }
    }

    private sealed class Writer<T>(IClientStreamWriter<T> inner, KeyNamespace keys) : IClientStreamWriter<T>
        where T : class
    {
        public WriteOptions? WriteOptions
        {
            get => inner.WriteOptions;
            set => inner.WriteOptions = value;
        }

        public Task WriteAsync(T message) => inner.WriteAsync(keys.Enter(message));

        public Task WriteAsync(T message, CancellationToken cancellationToken) =>
            inner.WriteAsync(keys.Enter(message), cancellationToken);

        public Task CompleteAsync() => inner.CompleteAsync();
    }
}
