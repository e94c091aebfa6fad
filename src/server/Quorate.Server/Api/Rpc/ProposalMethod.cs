using Grpc.Core;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Server.Replication;

namespace Quorate.Server.Api.Rpc;

/// <summary>
/// A method whose requests go through the log. If only the proposal has to be waited for, the response comes through a callback,
/// which saves a task.
/// </summary>
/// <param name="prepare">Checks a request and returns the proposal; null if the call needs the normal handler.</param>
internal sealed class ProposalMethod<TRequest, TResponse>(string path, MessageReader<TRequest> reader,
    UnaryServerMethod<TRequest, TResponse> handler, Func<TRequest, ServerCallContext, InternalRaftRequest?> prepare,
        CallObserver observer,
    ServiceContext context)
    : MessageMethod<TRequest, TResponse>(path, reader, (request, call) =>
    RequestSpans.AroundAsync((Google.Protobuf.IMessage)request,
        () => handler(request, call)), observer, isQuick: true)
    where TRequest : class
    where TResponse : class, Google.Protobuf.IMessage<TResponse>
{
    protected override void Begin(TRequest request, DirectCall call)
    {
        // A traced call uses the normal handler, which records the events of its span.
        if (call.Span is null)
        {
            try
            {
                if (prepare(request, call) is { } proposal)
                {
                    context.Member.Propose(proposal, new Callback(this, proposal, call), CancellationToken.None);
                    return;
                }
            }
            catch (Exception error)
            {
                call.End(error);
                return;
            }
        }

        base.Begin(request, call);
    }

    private void Finish(InternalRaftRequest request, DirectCall call, object? response, Exception? error)
    {
        context.CountProposal(request, call.Start, error);
        if (response is null)
        {
            call.End(error!);
            return;
        }

        try
        {
            var answer = (TResponse)response;
            context.FillHeader(answer);
            Task? rest = Answer(call, answer);
            if (rest is null)
            {
                call.End(Status.DefaultSuccess);
            }
            else
            {
                _ = EndAfterAsync(rest, call);
            }
        }
        catch (Exception unexpected)
        {
            call.End(unexpected);
        }
    }

    private static async Task EndAfterAsync(Task rest, DirectCall call)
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

    private sealed class Callback(ProposalMethod<TRequest, TResponse> method, InternalRaftRequest request, DirectCall call)
        : IProposalCallback
    {
        public bool IsCancelled => call.IsCancelled;

        public void Done(object? response, Exception? error) => method.Finish(request, call, response, error);
    }
}
