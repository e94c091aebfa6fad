using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client.Namespacing;
using Quorate.Client.Telemetry;
using Quorate.Protocol;

namespace Quorate.Client.Connections;

/// <summary>
/// Makes the unary calls of a client, and decides which are repeated after a failure. A call may be repeated if it found no
/// connection, if a member refused it before doing anything, or if its caller has declared it safe to repeat (<c>isRead</c>). Any
/// other call may already have had an effect.
/// </summary>
/// <remarks>
/// An ordinary write that a member may have accepted is never repeated, because a timeout or a lost connection says nothing about
/// its fate: it may be in the Raft log and be applied later. A second copy could then be applied too, and overwrite what another
/// client wrote in between. The caller gets <c>EtcdException.MayHaveHappened</c> instead, and decides.
/// </remarks>
internal sealed class UnaryCallRetrier(ClusterConnection cluster, MemberFollower? ownFollower)
{
    private const string DeadlineText = "context deadline exceeded";
    private const int MaxRefusals = 32;
    private const int MostTokens = 3;

    /// <summary>
    /// The most times that a call is repeated because users or roles changed while it was in flight. The limit is high, because
    /// while an administrator adds many users, every attempt may coincide with another change.
    /// </summary>
    private const int MostAuthChanges = 50;

    /// <summary>
    /// When a member has no leader, a call waits at most this long for the check of the other endpoints before it tries again.
    /// </summary>
    private static readonly TimeSpan s_searchPause = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan s_timerSlack = TimeSpan.FromMilliseconds(100);

    private EtcdClientOptions Options => cluster.Options;

    private EndpointPool Endpoints => cluster.Endpoints;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<TAnswer> RunAsync<TRequest, TAnswer>(TRequest request,
        Func<CallInvoker, CallOptions, TRequest, AsyncUnaryCall<TAnswer>> call, bool isRead, bool needsToken, Deadline deadline,
        KeyNamespace? keys, CancellationToken cancellation)
    {
        int staleTokens = 0;
        Task? search = null;
        for (int attempt = 1; ;)
        {
            Endpoint? endpoint = null;
            string? token = null;
            bool asksForLeader = false;
            try
            {
                if (needsToken)
                {
                    await cluster.AuthenticateAsync(deadline.Left, cancellation).ConfigureAwait(false);
                    token = cluster.Token;
                }

                endpoint = await Endpoints.NextAsync(deadline, cancellation).ConfigureAwait(false);
                MemberConnection connection = endpoint.Connection;
                if (!connection.TryHold())
                {
                    continue;
                }

                try
                {
                    // With several endpoints, ask the member to refuse the call if it has no leader, because another member could
                    // serve it. If the search for a better endpoint has ended and the chosen one is still not ready, let the call
                    // wait at the member instead: an election may end in time.
                    bool hasChoice = search is not { IsCompleted: true } || endpoint.State == EndpointState.Ready;
                    RequireLeaderInvoker? asking = Endpoints.Count > 1 && hasChoice ? new(connection.Calls) : null;
                    AsyncUnaryCall<TAnswer> started = call(NamespaceInterceptor.Apply(keys, asking ?? connection.Calls),
                        ClusterConnection.ToOptions(token, deadline.ToUtc(), cancellation), request);
                    asksForLeader = asking is { NeedsLeader: true };
                    await ((Task)started.ResponseAsync).WaitAsync(Endpoint.Patience, Options.NetworkTime, CancellationToken.None)
                        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                    TAnswer answer = await (started.ResponseAsync.IsCompleted ? started.ResponseAsync
                        : AwaitLateAsync(started, endpoint, connection, token, isRead, asksForLeader, deadline))
                        .ConfigureAwait(false);
                    if (asksForLeader)
                    {
                        endpoint.Succeeded();
                    }

                    if (needsToken)
                    {
                        ownFollower?.Start();
                        cluster.NoteMembersIn(answer);
                    }

                    return answer;
                }
                finally
                {
                    connection.Release();
                }
            }
            catch (RpcException error) when (asksForLeader && EtcdErrors.KindOf(error.Status.Detail) == EtcdErrorKind.NoLeader)
            {
                // Check the other endpoints, but wait only briefly for the result. The next attempt may then come back to this
                // member, which may have a leader by then.
                endpoint!.Degrade(error.Status.Detail);
                search ??= Endpoints.CheckOthersAsync(endpoint);
                await search.WaitAsync(s_searchPause, Options.NetworkTime, cancellation)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellation.ThrowIfCancellationRequested();
            }
            catch (RpcException error) when (needsToken && staleTokens < MostTokensFor(error)
                && cluster.TryReauthenticate(error.Status.Detail, token) && !deadline.HasPassed)
            {
                staleTokens++;
            }
            catch (RpcException error) when (!cancellation.IsCancellationRequested && !deadline.HasPassed
                && MayRetry(error, isRead, attempt + (endpoint is null ? Endpoints.Count - 1 : 0), deadline))
            {
                cluster.Log.CallRepeated(error.Status.Detail);
                endpoint?.Degrade(CallFailure.Reason(error));

                // Without an endpoint, the pool has already tried to connect to all of them, which counts as one attempt at each.
                attempt += endpoint is null ? Endpoints.Count : 1;
                await PauseAsync(attempt - 1, deadline, cancellation).ConfigureAwait(false);
            }
            catch (RpcException error)
            {
                endpoint?.CheckIfQuiet();
                cancellation.ThrowIfCancellationRequested();
                throw await ExplainAsync(error, request, call, isRead, deadline, keys, endpoint).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Returns a put or a transaction as the member received it, with the namespace's prefix on its keys, so that its size can be
    /// compared with the size in an error. Returns null for other requests.
    /// </summary>
    private static IMessage? AsSent(object? request, KeyNamespace? keys) => request switch
    {
        PutRequest put => keys?.Enter(put) ?? put,
        TxnRequest txn => keys?.Enter(txn) ?? txn,
        _ => null,
    };

    private static int MostTokensFor(RpcException error) =>
        ErrorTable.KindOf(error.Status.Detail) == EtcdErrorKind.AuthOldRevision ? MostAuthChanges : MostTokens;

    /// <summary>Returns the exception for a call whose last attempt has failed.</summary>
    private async Task<EtcdException> ExplainAsync<TRequest, TAnswer>(RpcException error, TRequest request,
        Func<CallInvoker, CallOptions, TRequest, AsyncUnaryCall<TAnswer>> call, bool isRead, Deadline deadline,
        KeyNamespace? keys, Endpoint? endpoint)
    {
        if (endpoint is null && ClientTelemetry.IsObserved)
        {
            await UnsentCallRecorder.RecordAsync(Endpoints.FirstUri, error, request, call).ConfigureAwait(false);
        }

        bool isLate = deadline.HasPassed;
        EtcdException failure = isLate
            ? new EtcdException(StatusCode.DeadlineExceeded, DeadlineText, error)
            {
                MayHaveHappened = !isRead && !CallFailure.FoundNoConnection(error),
            }
            : CallFailure.Explain(error, isRead, AsSent(request, keys));
        if (Options.KeepsEtcdTexts)
        {
            return failure;
        }

        // gRPC's timer, and the member's, can end the call a moment before this deadline.
        isLate |= error.StatusCode == StatusCode.DeadlineExceeded && deadline.Left < s_timerSlack;
        return cluster.Errors.Describe(failure, request as IMessage, keys, endpoint, isLate ? deadline.Limit : null);
    }

    /// <summary>
    /// Waits for a response that is late, and meanwhile checks the health of the endpoint. A read is abandoned, so that it can be
    /// retried elsewhere, if the member is silent or has lost its leader, or if its token stalls. The check is repeated for
    /// reads, because a member needs some time to notice that loss. A write keeps waiting until its deadline, because it may
    /// still succeed at this member and must not be repeated.
    /// </summary>
    private async Task<T> AwaitLateAsync<T>(AsyncUnaryCall<T> call, Endpoint endpoint, MemberConnection connection,
        string? token, bool isRead, bool asksForLeader, Deadline deadline)
    {
        Task response = call.ResponseAsync;
        for (bool checks = true; !response.IsCompleted && (checks || deadline.Left is not null); checks = isRead)
        {
            bool stalls = cluster.TokenStalls.ReportLate(endpoint, token);
            if (checks && !connection.IsRetired)
            {
                await Task.WhenAny(response, endpoint.CheckAsync()).ConfigureAwait(false);
            }

            RpcException? departure = isRead switch
            {
                // gRPC's own timer follows the wall clock, which can be set back, so the deadline is also enforced here.
                _ when deadline.HasPassed => new(new Status(StatusCode.DeadlineExceeded, DeadlineText)),
                true when connection.IsSilent => connection.Silence().ToCallError(),
                true when stalls => new(new Status(StatusCode.Unavailable, TokenStallCheck.Reason)),
                true when asksForLeader && endpoint.LacksLeader =>
                    new(new Status(StatusCode.Unavailable, EtcdErrors.NoLeader.Message)),
                _ => null,
            };
            if (departure is not null && !response.IsCompleted)
            {
                call.Dispose();
                throw departure;
            }

            await response.WaitAsync(Endpoint.Patience, Options.NetworkTime)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return await call.ResponseAsync.ConfigureAwait(false);
    }

    /// <summary>
    /// Decides whether to repeat a failed call. Without a connection, no member received the call, so it is always safe to
    /// repeat. So is a call that a learner or a diverged member has turned away. If the connection was lost during the call or
    /// the member timed out, only reads are repeated. A new cluster refuses every call with <c>NotCapable</c> until its members
    /// have agreed on a version, so such a call is repeated until its deadline.
    /// </summary>
    private bool MayRetry(RpcException error, bool isRead, int attempt, Deadline deadline)
    {
        if (EtcdErrors.KindOf(error.Status.Detail) == EtcdErrorKind.NotCapable)
        {
            return true;
        }

        bool foundNone = CallFailure.FoundNoConnection(error);
        return HasAttemptsLeft(error, attempt, deadline)
            ? foundNone || error.Is(ErrorTraits.TurnedAway) || (isRead && error.Is(ErrorTraits.Retryable))
            : foundNone && Options.WaitsForMember;
    }

    /// <summary>
    /// Whether a call that is safe to repeat may have another attempt. It normally gets two for each endpoint. It gets more if
    /// its HTTP/2 stream was refused, because .NET opens many streams on a new connection before it knows the member's limit. A
    /// call that a learner or a diverged member has turned away may continue for as long as another member may still become
    /// ready.
    /// </summary>
    private bool HasAttemptsLeft(RpcException error, int attempt, Deadline deadline) =>
        attempt < (2 * Endpoints.Count) + (CallFailure.IsRefusedStream(error) ? MaxRefusals : 0)
        || (error.Is(ErrorTraits.TurnedAway) && Endpoints.HasCandidate(deadline));

    /// <summary>
    /// Pauses before a retry. There is no pause while the call has made fewer attempts than there are endpoints, so that it moves
    /// to the next member at once.
    /// </summary>
    private Task PauseAsync(int attempts, Deadline deadline, CancellationToken cancellation) =>
        attempts < Endpoints.Count ? Task.CompletedTask : Task.Delay(deadline.RetryPause, Options.NetworkTime, cancellation);
}
