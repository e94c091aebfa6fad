using Google.Protobuf;
using Grpc.Core;
using Quorate.Http.Rpc;
using Quorate.Mvcc.Reading;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Api.Rpc;

/// <summary>
/// The gRPC methods Put, DeleteRange and Txn. It offers <see cref="KvService"/> a callback for the response, which saves a task.
/// </summary>
internal sealed class KvWriteMethod<TRequest>(
    string path,
    MessageReader<TRequest> reader,
    WriteHandler<TRequest> handler,
    CallObserver observer,
    ServiceContext context)
    : MessageMethod<TRequest, object>(path, reader, WithinSpan(handler), observer)
    where TRequest : class, IMessage
{
    protected override void Begin(TRequest request, GrpcCall call)
    {
        if (call.Span is not null)
        {
            // The span of a traced request follows a task, but not a callback.
            base.Begin(request, call);
            return;
        }

        try
        {
            if (handler(request, call, new Callback(this, call, context)) is { } response)
            {
                _ = RespondAsync(call, response);
            }
        }
        catch (Exception error)
        {
            call.End(ErrorTranslation.Translate(error, call));
        }
    }

    protected override Task? Answer(GrpcCall call, object response) =>
        response is LazyResponse lazy ? LazySender.SendAsync(call, lazy, Observer).AsTask() : base.Answer(call, response);

    private static UnaryServerMethod<TRequest, object> WithinSpan(WriteHandler<TRequest> handler) =>
        (request, call) => RequestSpans.AroundAsync(request, () => handler(request, call, callback: null)!);

    private async Task RespondAsync(GrpcCall call, Task<object> response)
    {
        try
        {
            Respond(call, await response.ConfigureAwait(false));
        }
        catch (Exception error)
        {
            call.End(error);
        }
    }

    private async Task PlanAndSendAsync(GrpcCall call, LazyResponse response) =>
        await LazySender.SendAsync(call, await context.PlanAsync(response, call).ConfigureAwait(false), Observer)
            .ConfigureAwait(false);

    private void Respond(GrpcCall call, object response)
    {
        if (Answer(call, response) is { } rest)
        {
            _ = EndAfterAsync(rest, call);
        }
        else
        {
            call.End(Status.DefaultSuccess);
        }
    }

    private static async Task EndAfterAsync(Task rest, GrpcCall call)
    {
        try
        {
            await rest.ConfigureAwait(false);
            call.End(Status.DefaultSuccess);
        }
        catch (Exception error)
        {
            call.End(error);
        }
    }

    private sealed class Callback(KvWriteMethod<TRequest> method, GrpcCall call, ServiceContext context)
        : WriteCallback(context, call)
    {
        private readonly GrpcCall _call = call;

        protected override void Respond(IMessage response) => method.Respond(_call, response);

        protected override void Respond(LazyResponse response) =>
            _ = EndAfterAsync(method.PlanAndSendAsync(_call, response), _call);

        protected override void Fail(Exception error) => _call.End(error);
    }
}
