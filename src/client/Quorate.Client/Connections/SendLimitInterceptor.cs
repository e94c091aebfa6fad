using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Quorate.Client.Connections;

/// <summary>
/// Refuses a unary request above a limit in bytes, with the error of etcd's client. The channel's own refusal has the same code
/// as a response that is too large, so it would not show that a write was never sent.
/// </summary>
internal sealed class SendLimitInterceptor(int limit) : Interceptor
{
    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context, AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        int size = (request as IMessage)?.CalculateSize() ?? 0;
        if (size <= limit)
        {
            return continuation(request, context);
        }

        var status = new Status(StatusCode.ResourceExhausted, $"trying to send message larger than max ({size} vs. {limit})");
        return new(Task.FromException<TResponse>(new RpcException(status)), Task.FromResult(Metadata.Empty), () => status,
            () => Metadata.Empty, () => { });
    }
}
