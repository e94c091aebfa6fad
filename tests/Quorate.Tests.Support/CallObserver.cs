using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Quorate.Tests.Support;

/// <summary>Reports the method of each call that a client starts, and its request unless it is a stream.</summary>
internal sealed class CallObserver(Action<string, object?> started) : Interceptor
{
    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context, AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        started(context.Method.Name, request);
        return continuation(request, context);
    }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        started(context.Method.Name, null);
        return continuation(context);
    }
}
