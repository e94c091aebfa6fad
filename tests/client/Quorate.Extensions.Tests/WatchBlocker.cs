using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Quorate.Extensions.Tests;

/// <summary>Fails the streams of a client, and lets its unary calls pass.</summary>
internal sealed class WatchBlocker : Interceptor
{
    public bool IsBlocking { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        if (IsBlocking)
        {
            throw new RpcException(new Status(StatusCode.Unavailable, "blocked"));
        }

        return continuation(context);
    }
}
