using System.Diagnostics;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Diagnostics.Logging;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Replication.Running;
using Quorate.Server.Api.Tenants;
using Quorate.Server.Recording;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// What all services need to handle a call: the caller's identity and permissions, the response header, and methods to propose
/// writes and to wait for read barriers.
/// </summary>
internal sealed class ServiceContext(Member member, ApiOptions options)
{
    /// <summary>
    /// The bytes that a large read asks the memory budget to admit: twice what it needs while its rows are found and sent. The
    /// amount does not depend on the size of the response, whose key-value pairs are copied straight from the database.
    /// </summary>
    private const int ListSize = 32 * 1024;

    /// <summary>
    /// The maximum number of times that one write is proposed. <c>FinishProposalAsync</c> proposes a write again if it was
    /// refused only because a change of users or roles was applied before it.
    /// </summary>
    private const int MaxProposals = 20;

    private readonly RequestTimes _times = new(member.Options.Metrics);
    private volatile CancellationTokenSource _stopping = new();
    private LeaderLossNotifier? _leaderLoss;
    private int _endlessCalls;

    public Member Member => member;

    /// <summary>The histograms of how long requests take, by their type and whether they have succeeded.</summary>
    public RequestTimes Times => _times;

    public ApiOptions Options => options;

    /// <summary>
    /// The accounts to which each caller's use of processor time and memory is charged, so that both are shared fairly.
    /// </summary>
    internal Accounts Accounts => AccountFinder.Accounts;

    /// <summary>Finds the account in <c>Accounts</c> to which a call's processor time and memory are charged.</summary>
    internal AccountFinder AccountFinder { get; } = new(options.Accounts
        ?? new Accounts(FairScheduler.Shared, MemoryBudget.Within(member.Options.Heap, MaxReceiveBytesOf(member)))
        {
            Supervisor = member.Options.Supervisor,
        })
    {
        RequiresLogin = () => member.Auth.IsEnabled,
        UserOfToken = token => member.Auth.UserOfToken(CallMetadata.WithoutScheme(token)),
        UserOfCertificate = standing => options.ClientCertAuth || standing.IsExternal ? standing.Name.Text : null,
        NameOfCertificate = standing => standing.Name.Text,
    };

    internal CertificateLogin Certificates { get; } = new(member.Auth, options);

    internal CertificateRefusalAdvice CertificateAdvice => field ??= new(member, Certificates);

    internal ExternalCallerGuard ExternalCallers { get; } = new(member.Auth, options);

    /// <summary>
    /// Enforces the limits that an administrator has set for users and key prefixes, such as on bytes, keys or watchers.
    /// </summary>
    internal TenantLimits Limits { get; } = new(member);

    /// <summary>Records finished calls in the load statistics, the list of recent calls and the audit log.</summary>
    internal CallRecorder Calls { get; } = new(member, options.Audit);

    /// <summary>
    /// The number of running calls that can last indefinitely, such as watches and Lock calls. A stopping server waits for it to
    /// reach zero. A gRPC call that has ended still counts until its output is sent, for at most half a second.
    /// </summary>
    public int EndlessCalls => Volatile.Read(ref _endlessCalls);

    /// <summary>
    /// Cancelled when the server begins to close its client listeners. The member still accepts proposals at that point, so
    /// ending calls can clean up.
    /// </summary>
    internal CancellationToken Stopping => _stopping.Token;

    internal LeaderLossNotifier LeaderLoss => LazyInitializer.EnsureInitialized(ref _leaderLoss, () => new(
        () => Task.FromResult(member.LeaderId != 0), member.Options.ElectionTimeout, member.Options.Time, Accounts.Supervisor));

    /// <summary>Calls of the JSON gateway that the server waits for when it stops.</summary>
    internal ActiveGatewayCalls GatewayWork { get; } = new();

    /// <summary>The maximum size of a message from a client, in bytes: --max-request-bytes plus 512 KiB.</summary>
    public int MaxReceiveBytes => MaxReceiveBytesOf(member);

    public ResponseHeader Header(long revision) => new()
    {
        ClusterId = member.ClusterId,
        MemberId = member.Id,
        RaftTerm = member.Term,
        Revision = revision,
    };

    /// <summary>Creates a response header with this member's current revision.</summary>
    public ResponseHeader Header() => Header(member.Keyspace.Revision);

    public ResponseHeader Fill(ResponseHeader? header)
    {
        header ??= new ResponseHeader();
        header.ClusterId = member.ClusterId;
        header.MemberId = member.Id;
        header.RaftTerm = member.Term;
        return header;
    }

    /// <summary>Sets the cluster ID, member ID and Raft term in the header of a KV response, and keeps its revision.</summary>
    public void FillHeader(Google.Protobuf.IMessage response) => Fill(response switch
    {
        PutResponse put => put.Header,
        RangeResponse range => range.Header,
        TxnResponse txn => txn.Header,
        DeleteRangeResponse deleted => deleted.Header,
        _ => throw new ArgumentException("unexpected response type", nameof(response)),
    });

    /// <summary>
    /// Returns the error with the status code of the etcd version that the member emulates: unchanged from 3.6 on, and with
    /// UNAVAILABLE before. Use it only for errors whose code differs in that way (spec 02 §13).
    /// </summary>
    public EtcdException AsOfVersion(EtcdException error) =>
        member.Options.CompatVersion >= new Version(3, 6) ? error : new EtcdException(StatusCode.Unavailable, error.Message);

    public void Log(LogLevel level, string message, params (string Key, object? Value)[] fields) =>
        member.Options.Log?.Invoke(level, message, fields);

    /// <summary>
    /// Returns the authenticated caller (spec 03 §6.6); null while auth is off, or if the call has neither a token nor a
    /// certificate that names a user. Throws if its token or certificate is refused.
    /// </summary>
    public async ValueTask<AuthInfo?> CallerAsync(ServerCallContext call)
    {
        // Catch up with the leader first if the token may come from a login that this member has not applied. This precedes the
        // check of IsEnabled, because the member may not even have applied the entry that turned authentication on.
        string? token = CallMetadata.TokenOf(call);
        if (member.MayLackLogin(token))
        {
            await member.ReadBarrierAsync(call.CancellationToken).ConfigureAwait(false);
        }

        if (!member.Auth.IsEnabled)
        {
            ExternalCallers.ThrowIfConcerned(call);
            return null;
        }

        if (token is not null)
        {
            // Record the user in the call, for the load statistics and the audit log. That may have been impossible when it
            // arrived, if this member did not know the token yet.
            AuthInfo? user = member.Auth.Resolve(token);
            if (user is not null && call is ClientCall client)
            {
                client.Caller = client.Caller.As(user.Username);
            }

            return user;
        }

        if (Certificates.ClaimOf(call) is not { } claim)
        {
            return null;
        }

        // The user may just have been added through another member, so catch up before refusing the certificate. Where
        // no known user is needed, nameless callers may make some calls, which must not begin to need a quorum.
        if (Certificates.NeedsKnownUser(claim) && Certificates.LacksUser(claim))
        {
            await ReadBarrierAsync(call.CancellationToken).ConfigureAwait(false);

            // Authentication may have been disabled meanwhile, and the checks that follow would then pass a nameless caller.
            ExternalCallers.ThrowIfRefused(call);
        }

        return Certificates.Resolve(call, claim);
    }

    /// <summary>Returns the account to which a call's processor time and memory are charged.</summary>
    internal Account AccountOf(ServerCallContext call) =>
        call is ClientCall client ? client.Account : Accounts.Of(call.Peer);

    /// <summary>
    /// Returns the user and the address to which a call is attributed in the load statistics and the audit log.
    /// </summary>
    internal static Caller OriginOf(ServerCallContext call) => (call as ClientCall)?.Caller ?? Caller.None;

    /// <summary>
    /// Completes when this member has applied all that was committed before the call, so that a read of its local state is
    /// linearizable. A failure is counted in the metrics, and thrown.
    /// </summary>
    public async ValueTask ReadBarrierAsync(CancellationToken cancellation)
    {
        try
        {
            await member.ReadBarrierAsync(cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            CountFailedRead(error);
            throw;
        }
    }

    /// <summary>
    /// Starts a read barrier, like <c>ReadBarrierAsync</c> but without an async method of its own. Once the result is complete,
    /// pass it to <see cref="EndReadBarrier"/>.
    /// </summary>
    internal ValueTask<object> BeginReadBarrier(ServerCallContext call)
    {
        try
        {
            return member.BeginReadBarrier(call as ClientCall, UnpolledTokenOf(call));
        }
        catch (EtcdException refusal)
        {
            return ValueTask.FromException<object>(refusal);
        }
    }

    /// <summary>
    /// Finishes a read barrier from <c>BeginReadBarrier</c> that has completed. If it has failed, this counts that in the metrics
    /// and throws its error.
    /// </summary>
    internal void EndReadBarrier(ValueTask<object> completed)
    {
        try
        {
            _ = completed.Result;
        }
        catch (EtcdException error)
        {
            CountFailedRead(error);
            throw;
        }
    }

    /// <summary>
    /// Plans a response, that is, determines which rows it contains and how large it is, without copying them. If that takes more
    /// than a little work, this waits until the memory budget admits the call, and continues in turns of the fair scheduler. It
    /// also leaves this thread if a row must come from the disk. If planning fails, the response is disposed.
    /// </summary>
    /// <param name="limit">The limit that counts the response, and may refuse it; null for none.</param>
    internal async ValueTask<LazyResponse> PlanAsync(LazyResponse response, ServerCallContext call, ReadRateLimit? limit = null)
    {
        try
        {
            response.Account = AccountOf(call);
            FillHeader(response.Message);
            bool isPlanned = response.TryPlanFromCache()
                ?? await response.TryPlanFromDiskAsync(call.CancellationToken).ConfigureAwait(false);
            if (!isPlanned)
            {
                limit?.Check(response);
                response.Prolong();
                await ((call as ClientCall)?.AdmitAsync(ListSize) ?? Task.CompletedTask).ConfigureAwait(false);
                await response.PlanAsync(call.CancellationToken, limit is null ? null : limit.Check).ConfigureAwait(false);
            }

            limit?.Admit(response, mayRefuse: true);
            (call as ClientCall)?.Result ??= response;
            return response;
        }
        catch
        {
            response.Dispose();
            throw;
        }
    }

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
        where T : class => ProposeAsync<T>(request, caller, call as ClientCall, UnpolledTokenOf(call));

    /// <summary>
    /// Starts a proposal without waiting for it. Pass the result to <c>FinishProposalAsync</c> or, if it has already succeeded,
    /// its response to <c>EndProposal</c>.
    /// </summary>
    internal ValueTask<object> BeginProposal(InternalRaftRequest request, AuthInfo? caller, ServerCallContext call) =>
        BeginProposal(request, caller, call as ClientCall, UnpolledTokenOf(call));

    /// <summary>Waits for a proposal that has begun, and returns its response or throws its error.</summary>
    internal ValueTask<object> FinishProposalAsync(InternalRaftRequest request, AuthInfo? caller, long start,
        ValueTask<object> outcome, ServerCallContext call) =>
        FinishProposalAsync<object>(request, caller, start, outcome, call as ClientCall, UnpolledTokenOf(call));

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
        _times.Of(request, error is null).ObserveSince(start);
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

    internal void NoteStopping() => _stopping.Cancel();

    /// <summary>Replaces <see cref="Stopping"/> for later calls, because the client listeners open again.</summary>
    internal void NoteResuming() => _stopping = new CancellationTokenSource();

    internal void CountLongLived(int change) => Interlocked.Add(ref _endlessCalls, change);

    /// <summary>
    /// Returns the cancellation token to pass to the member; none for a <see cref="ClientCall"/>. The member polls such a call
    /// for its cancellation instead, which is cheaper, because creating its token would need a timer for the deadline.
    /// </summary>
    private static CancellationToken UnpolledTokenOf(ServerCallContext call) =>
        call is ClientCall ? CancellationToken.None : call.CancellationToken;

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
            catch (EtcdException error) when (error.Kind == EtcdErrorKind.UserNameEmpty && proposals == 1 && caller is null
                && call is not null)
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
            caller = await CallerAsync(client).ConfigureAwait(false) ?? throw refusal;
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

        return call is not null && ExternalCallers.Concerns(call) && ExternalCallers.FindRefusal(request) is not null
            ? CheckAgainAndSubmitAsync(request, call, cancellation)
            : Submit(request, call, cancellation);
    }

    /// <summary>The permission may just have been granted through another member, so this catches up before it refuses.</summary>
    private async ValueTask<object> CheckAgainAndSubmitAsync(InternalRaftRequest request, ClientCall call,
        CancellationToken cancellation)
    {
        await ReadBarrierAsync(call.CancellationToken).ConfigureAwait(false);
        if (ExternalCallers.FindRefusal(request) is { } refusal)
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
            return Limits.Of(request) is { } limits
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
        LimitReservation[] claims = await Limits.ReserveAsync(request, limits, cancellation).ConfigureAwait(false);
        object response;
        try
        {
            response = await member.ProposeAsync(request, call, cancellation).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            Limits.Settle(claims, error);
            throw;
        }

        Limits.Settle(claims, error: null);
        return response;
    }

    private void CountFailedRead(EtcdException error) =>
        (error.Kind == EtcdErrorKind.TimedOut ? member.Options.Metrics.SlowReads : member.Options.Metrics.FailedReads).Add();

    private static int MaxReceiveBytesOf(Member member) => member.Options.MaxRequestBytes + (512 * 1024);
}
