using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.EndToEnd.Tests.Stress.Routes;

/// <summary>Calls a member or a proxy by gRPC.</summary>
internal sealed class GrpcRoute(string name, Host host, string url, string? password) : NetworkRoute($"{name} by gRPC", password)
{
    private readonly Connection _connection = new(host, url);

    public override void Dispose() => _connection.Dispose();

    protected override async Task SendAsync(MethodDescriptor method, IMessage request, string? token, Action<IMessage> receive,
        CancellationToken cancellation)
    {
        // On the wire, every method is a pair of streams.
        Marshaller<IMessage> messages = Marshallers.Create(message => message.ToByteArray(), method.OutputType.Parser.ParseFrom);
        var options = new CallOptions(token is null ? null : new Metadata { { "token", token } }, null, cancellation);
        using AsyncDuplexStreamingCall<IMessage, IMessage> call = _connection.Invoker.AsyncDuplexStreamingCall(
            new Method<IMessage, IMessage>(MethodType.DuplexStreaming, method.Service.FullName, method.Name, messages, messages),
            host: null, options);
        await call.RequestStream.WriteAsync(request, CancellationToken.None);
        await (request is WatchRequest ? Task.CompletedTask : call.RequestStream.CompleteAsync());
        for (bool isFirst = true; await call.ResponseStream.MoveNext(CancellationToken.None); isFirst = false)
        {
            receive(call.ResponseStream.Current);
            if (call.ResponseStream.Current is WatchResponse watched && (isFirst || watched.Events.Count > 0))
            {
                // A notice speaks for all watches of a stream. With an idle one beside it, the watches are not equally far.
                await call.RequestStream.WriteAsync(isFirst
                    ? new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("idle") } }
                    : new WatchRequest { ProgressRequest = new() }, CancellationToken.None);
            }
        }
    }
}
