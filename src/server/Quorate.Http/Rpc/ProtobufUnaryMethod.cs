using Google.Protobuf;
using Grpc.Core;

namespace Quorate.Http.Rpc;

/// <summary>A unary method whose response is a protobuf message.</summary>
internal sealed class ProtobufUnaryMethod<TRequest, TResponse>(string path, MessageReader<TRequest> reader,
    UnaryServerMethod<TRequest, TResponse> handler, CallObserver observer)
    : UnaryMethod<TRequest>(path, reader, observer)
    where TRequest : class
    where TResponse : class
{
    protected override async Task RunAsync(TRequest request, GrpcCall call)
    {
        try
        {
            call.ThrowIfCancelled();
            await SendAsync(call, await handler(request, call).ConfigureAwait(false)).ConfigureAwait(false);
            call.End(Status.DefaultSuccess);
        }
        catch (Exception error)
        {
            call.End(error);
        }
    }

    private Task SendAsync(GrpcCall call, TResponse response)
    {
        if (call.EncodedResponse is not { } encoded)
        {
            return UnaryResponseSender.SendAsync(call, (IMessage)response, Observer);
        }

        call.EncodedResponse = null;
        return call.Stream.RespondAsync(encoded, call.CancellationToken);
    }
}
