using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Server.Replication;

namespace Quorate.Server.Api.Services;

/// <summary>
/// Receives the outcome of a write without a task, and often without a switch of threads. Its methods may run on the thread of
/// the member's loop or of the applier, so they must not block.
/// </summary>
internal abstract class WriteCallback(ServiceContext services, ClientCall call) : IProposalCallback, ICall
{
    public Account Account => call.Account;

    public bool IsCancelled => call.IsCancelled;

    public void Reached(WritePhase phase, long timestamp) => ((ICall)call).Reached(phase, timestamp);

    public void Propose(InternalRaftRequest proposal)
    {
        call.NoteProposal(proposal);
        try
        {
            services.Member.Propose(proposal, this, CancellationToken.None);
        }
        catch (Exception error)
        {
            Done(null, error);
        }
    }

    public void Done(object? response, Exception? error)
    {
        services.CountProposal((InternalRaftRequest)call.Proposal!, call.Start, error);
        if (response is null)
        {
            Fail(error!);
            return;
        }

        call.NoteApplied(response);
        if (response is LazyResponse lazy)
        {
            Respond(lazy);
            return;
        }

        try
        {
            var message = (IMessage)response;
            services.FillHeader(message);
            Respond(message);
        }
        catch (Exception unexpected)
        {
            Fail(unexpected);
        }
    }

    protected abstract void Respond(IMessage response);

    /// <summary>Plans, sends and disposes a response with key-value pairs.</summary>
    protected abstract void Respond(LazyResponse response);

    protected abstract void Fail(Exception error);
}
