using System.Collections.Concurrent;
using Grpc.Core;

namespace Quorate.Client.Receiving;

/// <summary>Gives each call a parser that reads the diverted message in place of its placeholder.</summary>
internal sealed class PlaceholderResolvingInvoker(CallInvoker calls, DivertedMessages diverted) : CallInvoker
{
    /// <summary>
    /// For each gRPC method, a copy with that parser. The copies are cached, because a gRPC channel keeps every method object
    /// that it has seen, so a new one for each call would leak.
    /// </summary>
    private readonly ConcurrentDictionary<IMethod, IMethod> _methods = [];

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method,
        string? host, CallOptions options, TRequest request) => calls.AsyncUnaryCall(Adapt(method), host, options, request);

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method, string? host,
        CallOptions options, TRequest request) => calls.BlockingUnaryCall(Adapt(method), host, options, request);

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
        calls.AsyncServerStreamingCall(Adapt(method), host, options, request);

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) =>
        calls.AsyncClientStreamingCall(Adapt(method), host, options);

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) =>
        calls.AsyncDuplexStreamingCall(Adapt(method), host, options);

    private Method<TRequest, TResponse> Adapt<TRequest, TResponse>(Method<TRequest, TResponse> method) =>
        (Method<TRequest, TResponse>)(_methods.TryGetValue(method, out IMethod? known) ? known
            : _methods.GetOrAdd(method, Copy(method)));

    private Method<TRequest, TResponse> Copy<TRequest, TResponse>(Method<TRequest, TResponse> method) =>
        new(method.Type, method.ServiceName, method.Name, method.RequestMarshaller, Marshallers.Create(
            method.ResponseMarshaller.ContextualSerializer, read => Parse(method.ResponseMarshaller, read)));

    private T Parse<T>(Marshaller<T> marshaller, DeserializationContext read)
    {
        DivertedMessage? message = diverted.Resolve(read);
        read = message ?? read;
        try
        {
            T parsed = marshaller.ContextualDeserializer(read);
            message?.Release();
            return parsed;
        }
        catch (OutOfMemoryException)
        {
            // The protobuf parser borrows no memory and shares no state, so only this message is lost.
            throw DivertedMessage.DoesNotFit(read.PayloadLength);
        }
    }
}
