using System.Diagnostics;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Http.Callers;
using Quorate.Protocol;
using Quorate.Server.Api.Tenants;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Calls;

/// <summary>Proposes the writes of clients to the Raft log, in the name of their users and within their limits.</summary>
internal sealed class CallProposals(Member member, ServiceContext services)
{
    /// <summary>
    /// The maximum number of times that one write is proposed. <c>FinishProposalAsync</c> proposes a write again if it was
    /// refused only because a change of users or roles was applied before it.
    /// </summary>
    private const int MaxProposals = 20;

    private readonly ExternalCallerGuard _externalCallers = services.Identity.ExternalCallers;

    /// <summary>
    /// Proposes a request to the Raft log in the name of a user, and returns its response once it has been applied.
    /// </summary>
    public ValueTask<T> ProposeAsync<T>(InternalRaftRequest request, AuthInfo? caller, CancellationToken cancellation)
        where T : class => ProposeAsync<T>(request, caller, null, cancellation);

    /// <summary>
    /// Proposes a request for a client's call, and returns its response once it has been applied. The request is queued fairly
    /// among those of other callers. If the call ends while the request is still queued, it is never proposed.
    /// </summary>
    internal ValueTask<T> ProposeAsync<T>(InternalRaftRequest request, AuthInfo? caller, ServerCallContext call)
        where T : class => ProposeAsync<T>(request, caller, call as ClientCall, ServiceContext.UnpolledTokenOf(call));

    /// <summary>
    /// Starts a proposal without waiting for it. Pass the result to <c>FinishProposalAsync</c> or, if it has already succeeded,
    /// its response to <c>EndProposal</c>.
    /// </summary>
    internal ValueTask<object> BeginProposal(InternalRaftRequest request, AuthInfo? caller, ServerCallContext call) =>
        BeginProposal(request, caller, call as ClientCall, ServiceContext.UnpolledTokenOf(call));

    /// <summary>Waits for a proposal that has begun, and returns its response or throws its error.</summary>
    internal ValueTask<object> FinishProposalAsync(InternalRaftRequest request, AuthInfo? caller, long start,
        ValueTask<object> outcome, ServerCallContext call) =>
        FinishProposalAsync<object>(request, caller, start, outcome, call as ClientCall, ServiceContext.UnpolledTokenOf(call));

    /// <summary>
    /// Finishes a proposal that has succeeded: notes the response in the call, updates the trace and the metrics, and returns the
    /// response. A caller whose proposal is already complete saves an async method by calling this directly.
    /// </summary>
    internal object EndProposal(InternalRaftRequest request, long start, object response, ServerCallContext? call)
    {
        (call as ClientCall)?.NoteApplied(response);
        RequestSpans.Mark("Receive raft result");
        CountProposal(request, start, null);
        return response;
    }

    /// <summary>
    /// Records the duration of a proposal in the metrics. It also counts as a failed proposal if it was cancelled, or if the
    /// cluster was unavailable or overloaded.
    /// </summary>
    public void CountProposal(InternalRaftRequest request, long start, Exception? error)
    {
        services.Times.Of(request, error is null).ObserveSince(start);
        if (error is OperationCanceledException or EtcdException { Code: StatusCode.Unavailable }
            || error is EtcdException { Kind: EtcdErrorKind.TooManyRequests })
        {
            member.Options.Metrics.FailedProposals.Add();
        }
    }

    /// <summary>
    /// Throws an error and raises the NOSPACE alarm if the request does not fit the quota (spec 02 §9). The cost is the request's
    /// estimated size in the database, in bytes. Services call this before they validate the request, so NOSPACE takes precedence
    /// even over an empty key.
    /// </summary>
    public void CheckQuota(long cost) => member.CheckQuota(cost);

    private ValueTask<T> ProposeAsync<T>(InternalRaftRequest request, AuthInfo? caller, ClientCall? call,
        CancellationToken cancellation) => FinishProposalAsync<T>(
            request, caller, Stopwatch.GetTimestamp(), BeginProposal(request, caller, call, cancellation), call, cancellation);

    /// <summary>
    /// Waits for a proposal, and proposes it again if a change of users or roles was applied before it. An entry carries the auth
    /// revision at which its caller was identified, and every member refuses it without any effect if that revision is outdated
    /// (spec 03 §6.5). So repeating it cannot apply it twice. The new entry gets the current auth revision only if the caller has
    /// lost no right and no token up to that revision. A revocation that comes later makes the new entry outdated in turn, so no
    /// write slips past a revocation. An entry without a user is repeated too, if authentication was enabled before it.
    /// </summary>
    private async ValueTask<T> FinishProposalAsync<T>(InternalRaftRequest request, AuthInfo? caller, long start,
        ValueTask<object> outcome, ClientCall? call, CancellationToken cancellation)
    {
        for (int proposals = 1; ; proposals++)
        {
            try
            {
                return (T)EndProposal(request, start, await outcome.ConfigureAwait(false), call);
            }
            catch (EtcdException error) when (error.Kind == EtcdErrorKind.AuthOldRevision && proposals < MaxProposals
                && member.Auth.Renew(caller) is { } renewed)
            {
                outcome = BeginProposal(request, renewed, call, cancellation);
            }
            catch (EtcdException error) when (error.Kind == EtcdErrorKind.UserNameEmpty && proposals == 1
                && AuthInfo.IsNameless(caller) && call is not null)
            {
                outcome = IdentifyAndProposeAsync(error, call);
            }
            catch (Exception error)
            {
                CountProposal(request, start, error);
                throw;
            }
        }

        // This member had not applied the entry that enabled authentication, and so ignored the call's certificate or token.
        async ValueTask<object> IdentifyAndProposeAsync(EtcdException refusal, ClientCall client)
        {
            caller = await services.Identity.IdentifyAsync(client).ConfigureAwait(false) ?? throw refusal;

            // The checks before the first entry have passed because authentication seemed off, so they must be made now.
            member.Auth.CheckCall(caller, request);
            return await BeginProposal(request, caller, client, cancellation).ConfigureAwait(false);
        }
    }

    private ValueTask<object> BeginProposal(InternalRaftRequest request, AuthInfo? caller, ClientCall? call,
        CancellationToken cancellation)
    {
        if (caller is not null)
        {
            request.Header = new RequestHeader { Username = caller.Username, AuthRevision = caller.Revision };
        }

        return call is not null && _externalCallers.Concerns(call) && _externalCallers.FindRefusal(request) is not null
            ? CheckAgainAndSubmitAsync(request, call, cancellation)
            : Submit(request, call, cancellation);
    }

    /// <summary>The permission may just have been granted through another member, so this catches up before it refuses.</summary>
    private async ValueTask<object> CheckAgainAndSubmitAsync(InternalRaftRequest request, ClientCall call,
        CancellationToken cancellation)
    {
        await services.Reads.BarrierAsync(call.CancellationToken).ConfigureAwait(false);
        if (_externalCallers.FindRefusal(request) is { } refusal)
        {
            throw refusal;
        }

        return await Submit(request, call, cancellation).ConfigureAwait(false);
    }

    private ValueTask<object> Submit(InternalRaftRequest request, ClientCall? call, CancellationToken cancellation)
    {
        try
        {
            RequestSpans.Mark("Send raft proposal");
            call?.NoteProposal(request);
            return services.Limits.Of(request) is { } limits
                ? ProposeWithinAsync(request, limits, call, call?.CancellationToken ?? cancellation)
                : member.ProposeAsync(request, call, cancellation);
        }
        catch (EtcdException refusal)
        {
            return ValueTask.FromException<object>(refusal);
        }
    }

    private async ValueTask<object> ProposeWithinAsync(InternalRaftRequest request, List<ActiveLimit> limits, ClientCall? call,
        CancellationToken cancellation)
    {
        LimitReservation[] claims = await services.Limits.ReserveAsync(request, limits, cancellation).ConfigureAwait(false);
        object response;
        try
        {
            response = await member.ProposeAsync(request, call, cancellation).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            services.Limits.Settle(claims, error);
            throw;
        }

        services.Limits.Settle(claims, error: null);
        return response;
    }
}
