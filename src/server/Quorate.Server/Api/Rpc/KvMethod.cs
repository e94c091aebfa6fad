using Google.Protobuf;
using Quorate.Http.Rpc;
using Quorate.Protocol.Wire;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Api.Rpc;

/// <summary>The gRPC methods Range, Put, DeleteRange and Txn, whose responses may have key-value pairs.</summary>
internal sealed class KvMethod<TRequest>(string path, MessageReader<TRequest> reader, KvService service, ServiceContext context,
    CallObserver observer) : UnaryMethod<TRequest>(path, reader, observer, ZeroCopyRequestParser.ParseCall<TRequest>)
    where TRequest : class, IMessage, new()
{
    private readonly KvCallRunner _responder = new(service, new CheckedCallRunner(path, context), observer);

    protected override Task RunAsync(TRequest request, GrpcCall call) => _responder.RunAsync(request, call);
}
