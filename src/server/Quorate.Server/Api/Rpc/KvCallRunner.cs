using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Http.Rpc;
using Quorate.Mvcc.Reading;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Api.Rpc;

/// <summary>
/// Runs the calls of a <see cref="KvMethod{T}"/>. It is a separate, non-generic class because shared generic code would look up
/// its type arguments on each call.
/// </summary>
internal sealed class KvCallRunner(KvService service, CheckedCallRunner rules, CallObserver observer)
{
    public async Task RunAsync(IMessage request, GrpcCall call)
    {
        try
        {
            call.ThrowIfCancelled();
            await rules.CheckMemberAsync(request, call).ConfigureAwait(false);

            // This lets the thread that applies a write send a small response itself. That may be the log writer's, or one that
            // has delivered a peer's message (see Worker). Ending a trace span would take it too long.
            call.RespondsQuickly = call.Span is null;
            using (Activity? span = call.Span is null ? null : RequestSpans.Begin(request))
            {
                object response = await service.FinishAsync(await service.Begin(request, call)).ConfigureAwait(false);
                await SendAsync(call, response).ConfigureAwait(false);
            }

            call.End(Status.DefaultSuccess);
        }
        catch (Exception error)
        {
            call.End(error);
        }
    }

    private Task SendAsync(GrpcCall call, object response) => response is LazyResponse lazy
        ? KvResponseSender.SendAsync(call, lazy, observer).AsTask()
        : UnaryResponseSender.SendAsync(call, (IMessage)response, observer);
}
