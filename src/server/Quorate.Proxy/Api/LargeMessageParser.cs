using System.Buffers;
using System.Collections.Concurrent;
using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Quorate.Proxy.Api;

/// <summary>
/// Parses the large responses of members from the arrays of <see cref="ResponseMemory"/>. gRPC's client would read them into
/// the shared array pool, which keeps an array of each size for each thread, outside the memory budget.
/// </summary>
internal sealed class LargeMessageParser : Interceptor
{
    /// <summary>
    /// For each gRPC method, a copy whose parser reads the real message in place of <see cref="Placeholder"/>. The copies are
    /// cached, because a gRPC channel keeps every method object that it has seen, so a new one for each call would leak.
    /// </summary>
    private readonly ConcurrentDictionary<IMethod, IMethod> _methods = [];

    /// <summary>
    /// What gRPC reads in place of a large message: gRPC's five-byte prefix and a body of one byte. No valid protobuf message is
    /// one byte long, so the parser recognizes it by its length.
    /// </summary>
    public static ReadOnlyMemory<byte> Placeholder { get; } = new byte[] { 0, 0, 0, 0, 1, 0 };

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context, AsyncUnaryCallContinuation<TRequest, TResponse> continuation) =>
        continuation(request, Adapt(context));

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncServerStreamingCallContinuation<TRequest, TResponse> continuation) => continuation(request, Adapt(context));

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation) => continuation(Adapt(context));

    private static Method<TRequest, TResponse> Adapt<TRequest, TResponse>(Method<TRequest, TResponse> method) =>
        new(method.Type, method.ServiceName, method.Name, method.RequestMarshaller, Marshallers.Create(
            method.ResponseMarshaller.ContextualSerializer,
            read => method.ResponseMarshaller.ContextualDeserializer(
                read.PayloadLength == 1 && ResponseMemory.Current?.TakeReceived() is { } bytes ? new Received(bytes) : read)));

    private ClientInterceptorContext<TRequest, TResponse> Adapt<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context)
        where TRequest : class
        where TResponse : class
    {
        if (!_methods.TryGetValue(context.Method, out IMethod? method))
        {
            method = _methods.GetOrAdd(context.Method, Adapt(context.Method));
        }

        return new((Method<TRequest, TResponse>)method, context.Host, context.Options);
    }

    private sealed class Received(byte[] message) : DeserializationContext
    {
        public override int PayloadLength => message.Length;

        public override ReadOnlySequence<byte> PayloadAsReadOnlySequence() => new(message);
    }
}
