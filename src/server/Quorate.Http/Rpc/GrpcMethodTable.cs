using System.Buffers;
using Google.Protobuf;
using Grpc.Core;

namespace Quorate.Http.Rpc;

/// <summary>The gRPC methods by path. Services add their methods when they are bound to this table.</summary>
/// <param name="observe">Returns the observer of a method's calls; null if the method must not be available.</param>
internal sealed class GrpcMethodTable(Func<IMethod, CallObserver?> observe) : ServiceBinderBase
{
    private readonly Dictionary<string, ObservedGrpcMethod> _methods = new(StringComparer.Ordinal);

    public IReadOnlyDictionary<string, ObservedGrpcMethod> Methods => _methods;

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler)
    {
        if (observe(method) is { } observer)
        {
            MessageReader<TRequest> reader = ReaderOf(method.RequestMarshaller);
            Replace(new ProtobufUnaryMethod<TRequest, TResponse>(method.FullName, reader, handler!, observer));
        }
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler)
    {
        if (observe(method) is { } observer)
        {
            Replace(StreamOf(method, async (requests, responses, call) =>
            {
                if (!await requests.MoveNext(call.CancellationToken).ConfigureAwait(false))
                {
                    throw new RpcException(new Status(StatusCode.Internal, "grpc: the request ended too soon"));
                }

                // Leave the thread that reads the connection, because a streaming method can take long.
                var grpc = (GrpcCall)call;
                await grpc.Job.TurnAsync();
                grpc.ThrowIfCancelled();
                await handler!(requests.Current, responses, call).ConfigureAwait(false);
            }, observer));
        }
    }

    public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler)
    {
        if (observe(method) is { } observer)
        {
            Replace(StreamOf(method, handler!, observer));
        }
    }

    /// <summary>Adds a method, and replaces an existing one with the same path.</summary>
    public void Replace(ObservedGrpcMethod method) => _methods[method.Path] = method;

    private static StreamingGrpcMethod<TRequest, TResponse> StreamOf<TRequest, TResponse>(Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse> handler, CallObserver observer)
        where TRequest : class
        where TResponse : class =>
        new(method.FullName, ReaderOf(method.RequestMarshaller), handler, response => ((IMessage)response).CalculateSize(),
            (response, memory) => ((IMessage)response).WriteTo(memory.Span), observer);

    private static MessageReader<T> ReaderOf<T>(Marshaller<T> marshaller) =>
        bytes => marshaller.ContextualDeserializer(new Payload(bytes.ToArray()));

    private sealed class Payload(byte[] bytes) : DeserializationContext
    {
        public override int PayloadLength => bytes.Length;

        public override byte[] PayloadAsNewBuffer() => bytes;

        public override ReadOnlySequence<byte> PayloadAsReadOnlySequence() => new(bytes);
    }
}
