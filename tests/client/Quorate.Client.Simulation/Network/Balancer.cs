using Grpc.Core;
using Grpc.Core.Interceptors;
using Quorate.Client.Simulation.Core;

namespace Quorate.Client.Simulation.Network;

/// <summary>
/// A load balancer that chooses a serving member for each call, as HAProxy does in HTTP mode. So the client's connection stays
/// healthy while the member of one of its streams hangs.
/// </summary>
internal sealed class Balancer(Etcd etcd, Link[] links, Random random) : Interceptor
{
    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context, AsyncUnaryCallContinuation<TRequest, TResponse> continuation) =>
        Choose().AsyncUnaryCall(context.Method, context.Host, context.Options, request);

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation) =>
        Choose().AsyncDuplexStreamingCall(context.Method, context.Host, context.Options);

    private Link Choose()
    {
        Link[] serving = [.. links.Where(link => etcd.Machines[link.Member].IsServing)];
        return random.Pick(serving.Length > 0 ? serving : links);
    }
}
