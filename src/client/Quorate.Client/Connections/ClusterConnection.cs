using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client.Namespacing;
using Quorate.Client.Telemetry;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Client.Connections;

/// <summary>
/// The state that a client shares with the clients that <c>InNamespace</c> creates from it: the endpoints and the token. It also
/// decides which calls are repeated after a failure. A call may be repeated if it found no connection, if a member refused it
/// before doing anything, or if its caller has declared it safe to repeat (<c>isRead</c>). Any other call may already have had an
/// effect.
/// </summary>
/// <remarks>
/// An ordinary write that a member may have accepted is never repeated, because a timeout or a lost connection says nothing about
/// its fate: it may be in the Raft log and be applied later. A second copy could then be applied too, and overwrite what another
/// client wrote in between. The caller gets <c>EtcdException.MayHaveHappened</c> instead, and decides.
/// </remarks>
internal class ClusterConnection : IAsyncDisposable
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

    /// <summary>The time limit for logins and for refreshing the member list, if the options have no call timeout.</summary>
    private static readonly TimeSpan s_ownCallTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Lets only one call at a time log in. It is never disposed, because calls that wait for it would then wait forever.
    /// </summary>
    private readonly SemaphoreSlim _authenticating = new(1, 1);
    private readonly CancellationTokenSource _closing = new();
    private readonly MemberFollower? _ownFollower;
    private string? _token;
    private string? _found;
    private long _seenRevision;
    private long _revisionReports;

    public ClusterConnection(EtcdClientOptions options)
    {
        Options = options = EffectiveOptions.Of(options);
        Log = new ClientLog(new NonThrowingLogger(options.LoggerFactory.CreateLogger(ClientTelemetry.Name)));
        if (options is { FollowsMembers: true, SharedFollower: null })
        {
            _ownFollower = new MemberFollower(this, _closing.Token);
        }

        Endpoints = new EndpointPool(options, Log, follower: options.FollowsMembers ? Follower : null);
        Errors = new ErrorDescriber(options, Endpoints);
        TokenStalls = new TokenStallCheck(this, _closing.Token);
        _token = options.Token;
        if (options.MemberRefresh is { } interval)
        {
            _ = RefreshMembersAsync(interval);
        }
    }

    /// <summary>With this header, a member that knows no leader refuses a call at once (spec 02 §12).</summary>
    public static Metadata.Entry HasLeader { get; } = new("hasleader", "true");

    public EtcdClientOptions Options { get; }

    public ClientLog Log { get; }

    public EndpointPool Endpoints { get; }

    /// <summary>Keeps the remembered members; null if the client neither moves nor reports to another client.</summary>
    public MemberFollower? Follower => _ownFollower ?? Options.SharedFollower;

    public ErrorDescriber Errors { get; }

    public TokenStallCheck TokenStalls { get; }

    /// <summary>
    /// The token that calls carry. It is null while there is none, as before a login or after a refused token was discarded. It
    /// is empty if the login found that authentication is off.
    /// </summary>
    public string? Token
    {
        get => Volatile.Read(ref _token);
        set => Volatile.Write(ref _token, value);
    }

    /// <summary>Whether calls may carry a secret: a password, a token, or a header that an interceptor adds.</summary>
    public bool MaySendCredentials => Options is not { User: null, Interceptors: [] } || Token is not null;

    /// <summary>
    /// The highest revision that the client has recorded from a response. It falls only when <see cref="Rewind"/> records a
    /// restore.
    /// </summary>
    public long SeenRevision => Volatile.Read(ref _seenRevision);

    /// <summary>
    /// The number of calls of <see cref="Advance"/>. By comparing two readings, a caller can tell whether the client has recorded
    /// a response's revision in between.
    /// </summary>
    public long RevisionReports => Volatile.Read(ref _revisionReports);

    /// <summary>Makes a unary call. If it is safe, the call is repeated at another member when a member fails.</summary>
    /// <param name="request">The argument of <paramref name="call"/>, so that callers can pass a static function.</param>
    /// <param name="call">Starts the call at a member. It runs once for each attempt.</param>
    /// <param name="isRead">
    /// The call changes nothing or is idempotent, so it is safe to repeat even if a member may have received it.
    /// </param>
    /// <param name="timeout">The time limit for all attempts together; null for no limit.</param>
    /// <param name="keys">The namespace of the client that makes the call, if it has one.</param>
    /// <exception cref="EtcdException">The cluster refused the request, or no member can be reached.</exception>
    public Task<TAnswer> CallAsync<TRequest, TAnswer>(TRequest request,
        Func<CallInvoker, CallOptions, TRequest, AsyncUnaryCall<TAnswer>> call, bool isRead, TimeSpan? timeout,
        CancellationToken cancellation, KeyNamespace? keys = null) =>
        RetryAsync(request, call, isRead, needsToken: true, new Deadline(Options, timeout), keys, cancellation).AsTask();

    /// <summary>Opens a stream. It also returns the endpoint, so that the caller can report a failure of the stream.</summary>
    /// <param name="limit">How long to wait for a ready connection; null for the call timeout.</param>
    /// <exception cref="RpcException">No member can be reached.</exception>
    public async Task<(T Stream, Endpoint Endpoint)> OpenAsync<T>(Func<CallInvoker, CallOptions, T> call,
        CancellationToken cancellation, Metadata? headers = null, TimeSpan? limit = null)
    {
        (Endpoint endpoint, CallOptions options) = await PrepareStreamAsync(headers, limit, cancellation).ConfigureAwait(false);
        return (call(endpoint.Connection.Streams, options), endpoint);
    }

    /// <summary>Logs in and chooses an endpoint for a stream, unless the caller has chosen one.</summary>
    /// <inheritdoc cref="OpenAsync"/>
    public async Task<(Endpoint Endpoint, CallOptions Options)> PrepareStreamAsync(Metadata? headers, TimeSpan? limit,
        CancellationToken cancellation, Endpoint? chosen = null)
    {
        var deadline = new Deadline(Options, limit ?? (Options.CallTimeout > TimeSpan.Zero ? Options.CallTimeout : null));
        await AuthenticateAsync(limit, cancellation).ConfigureAwait(false);
        CallOptions options = ToOptions(Volatile.Read(ref _token), null, cancellation);
        if (headers is not null)
        {
            options = options.WithHeaders([.. options.Headers ?? [], .. headers]);
        }

        if (chosen is { IsConnected: false })
        {
            // No call may have needed this endpoint yet, and only a check connects it.
            await chosen.CheckAsync().WaitAsync(cancellation).ConfigureAwait(false);
        }

        Endpoint endpoint = chosen is { IsConnected: true } ? chosen
            : await Endpoints.NextAsync(deadline, cancellation).ConfigureAwait(false);
        _ = endpoint.ExpectResponseAsync();
        _ownFollower?.Start();
        return (endpoint, options);
    }

    /// <summary>
    /// Whether a call that is safe to repeat may have another attempt. It normally gets two for each endpoint. It gets more if
    /// its HTTP/2 stream was refused, because .NET opens many streams on a new connection before it knows the member's limit. A
    /// call that a learner or a diverged member has turned away may continue for as long as another member may still become
    /// ready.
    /// </summary>
    public bool HasAttemptsLeft(RpcException error, int attempt, Deadline deadline) =>
        attempt < (2 * Endpoints.Count) + (CallFailure.IsRefusedStream(error) ? MaxRefusals : 0)
        || (error.Is(ErrorTraits.TurnedAway) && Endpoints.HasCandidate(deadline));

    /// <summary>
    /// Pauses before a retry. There is no pause while the call has made fewer attempts than there are endpoints, so that it moves
    /// to the next member at once.
    /// </summary>
    public Task PauseAsync(int attempts, Deadline deadline, CancellationToken cancellation) =>
        attempts < Endpoints.Count ? Task.CompletedTask : Task.Delay(deadline.RetryPause, Options.NetworkTime, cancellation);

    /// <summary>
    /// Records the revision of a response. Returns false if an earlier response had a higher one, which means that this one shows
    /// an older state than the client has already seen.
    /// </summary>
    public bool Advance(long revision)
    {
        Interlocked.Increment(ref _revisionReports);
        long seen;
        while (revision > (seen = Volatile.Read(ref _seenRevision)))
        {
            if (Interlocked.CompareExchange(ref _seenRevision, revision, seen) == seen)
            {
                return true;
            }
        }

        return revision == seen;
    }

    /// <summary>Records that a restore has set the revision of the cluster back.</summary>
    public void Rewind(long revision) => Volatile.Write(ref _seenRevision, revision);

    /// <summary>Returns the version of the member at an endpoint.</summary>
    /// <exception cref="RpcException">The member does not answer, or the user may not ask.</exception>
    /// <param name="token">The token of a proxy's client; null for this client's own.</param>
    public async Task<string> GetVersionAsync(Endpoint endpoint, CancellationToken cancellation, string? token = null)
    {
        CallOptions options = ToOptions(token ?? Token, Options.UtcNow + Options.ConnectTimeout, cancellation);
        return (await new Maintenance.MaintenanceClient(endpoint.Connection.Calls).StatusAsync(new StatusRequest(), options)
            .ConfigureAwait(false)).Version;
    }

    /// <summary>
    /// Prepares to repeat a request that a member has refused for its authentication, before it did anything. Returns false for
    /// other errors, and if repeating cannot help.
    /// </summary>
    /// <param name="error">The text of an error, or the reason for which a watch was cancelled.</param>
    /// <param name="stale">The token that the member refused. A newer token is kept. Null discards any token.</param>
    public bool TryReauthenticate(string error, string? stale = null) => NeedsLogin(error, stale ?? Token)
        && (ForgetToken(stale)

            // A client that has no user name and sends no token is identified by its certificate, which the member checks for
            // each request. AuthOldRevision then only means that users or roles changed during the request, so a plain retry
            // helps.
            || (Options is { Token: null, ForwardsTokens: false } && ErrorTable.KindOf(error) == EtcdErrorKind.AuthOldRevision));

    /// <summary>Discards the token, so that the next call gets a new one. Returns false if the client has no user.</summary>
    /// <param name="stale">The token that a member refused. A newer token is kept. Null discards any token.</param>
    public bool ForgetToken(string? stale = null)
    {
        if (Options.User is not null)
        {
            string? token = Volatile.Read(ref _token);
            if (stale is null || token == stale)
            {
                Interlocked.CompareExchange(ref _token, null, token);
            }
        }

        HasRefusedToken = Options.User is null;
        return Options.User is not null;
    }

    /// <summary>Whether a member has refused the token, which this client cannot replace because it has no password.</summary>
    public bool HasRefusedToken { get; private set; }

    /// <summary>Whether a member has refused a request because the token is missing, expired or outdated.</summary>
    /// <param name="error">The text of an error, or the reason for which a watch was cancelled.</param>
    public static bool IsStale(string error) => ErrorTable.Is(error, ErrorTraits.StaleToken);

    /// <summary>
    /// Like <see cref="IsStale"/>, for a request with this token. One with an empty token, from before authentication was
    /// enabled, is judged by its client certificate if it has one, and is then denied.
    /// </summary>
    public static bool NeedsLogin(string error, string? token) =>
        IsStale(error) || (token == "" && ErrorTable.Is(error, ErrorTraits.Denied));

    /// <summary>
    /// Throws if the argument is true. The exception names <c>EtcdClient</c> and not this class, because the client is what the
    /// user has disposed.
    /// </summary>
    public static void ThrowIfDisposed(bool isDisposed)
    {
        if (isDisposed)
        {
            throw new ObjectDisposedException("Quorate.Client.EtcdClient");
        }
    }

    public static CallOptions ToOptions(string? token, DateTime? deadline, CancellationToken cancellation) =>
        new(string.IsNullOrEmpty(token) ? null : new Metadata { { "token", token } }, deadline, cancellation);

    /// <summary>Requests a token if the client has a user and no token yet.</summary>
    public async Task AuthenticateAsync(TimeSpan? limit, CancellationToken cancellation)
    {
        if (Options.User is null || Volatile.Read(ref _token) is not null)
        {
            return;
        }

        var deadline = new Deadline(Options, limit ?? Options.CallTimeout ?? s_ownCallTimeout);
        await _authenticating.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            if (Volatile.Read(ref _token) is null)
            {
                var request = new AuthenticateRequest { Name = Options.User, Password = Options.Password ?? "" };
                AuthenticateResponse response = await RetryAsync(request, static (calls, options, it) =>
                    new Auth.AuthClient(calls).AuthenticateAsync(it, options), isRead: true, needsToken: false,
                    deadline, keys: null, cancellation).ConfigureAwait(false);
                Volatile.Write(ref _token, response.Token);
                Log.Authenticated(Options.User);
            }
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.AuthNotEnabled)
        {
            Volatile.Write(ref _token, "");
        }
        finally
        {
            _authenticating.Release();
        }
    }

    /// <summary>
    /// Reads the list of members from the cluster, and makes the voters' allowed client URLs the endpoints, if there are any. A
    /// client that may carry a secret leaves out those that the <see cref="LoopbackRule"/> forbids.
    /// </summary>
    public async Task UseMembersAsync(TimeSpan? timeout, CancellationToken cancellation)
    {
        MemberListResponse response = await CallAsync(new MemberListRequest(), static (calls, options, request) =>
            new Cluster.ClusterClient(calls).MemberListAsync(request, options), isRead: true, timeout, cancellation)
            .ConfigureAwait(false);
        var loopback = new LoopbackRule([.. Endpoints.Sources.Own.Addresses, .. Endpoints.Sources.Preferred],
            response.Members.SelectMany(member => member.ClientURLs));
        bool hasSecrets = MaySendCredentials || Options.ForwardsTokens;
        string[] urls = Endpoints.Resolver.EndpointsOf([.. response.Members.Where(member => !member.IsLearner)
            .Select(member => member.ClientURLs.Where(url => !hasSecrets || loopback.Allows(url)).ToArray())]);
        if (urls.Length > 0)
        {
            string found = string.Join(", ", urls.Order(StringComparer.Ordinal));
            if (Interlocked.Exchange(ref _found, found) != found)
            {
                Log.MembersFound(found);
            }

            Endpoints.Sources.Prefer(urls);
        }
    }

    /// <summary>Learns the voters from a response or an error, if it lists them.</summary>
    public void NoteMembersIn<TResponse>(TResponse response) => Follower?.Members.Update(VoterList.Of(response));

    /// <summary>
    /// Finds out whether the client has to move to remembered members, for a caller that is about to read the pool's endpoints.
    /// It returns at once if nothing is remembered, and does not fail if no member answers.
    /// </summary>
    public async Task SettleAsync(CancellationToken cancellation)
    {
        if (Endpoints.Sources.Reserve.Length > 0)
        {
            await ((Task)Endpoints.AnyAsync(new Deadline(Options, s_ownCallTimeout), cancellation).AsTask())
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    public virtual async ValueTask DisposeAsync()
    {
        await (_ownFollower?.FinishAsync() ?? Task.CompletedTask).ConfigureAwait(false);
        _closing.Cancel();
        Endpoints.Dispose();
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

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<TAnswer> RetryAsync<TRequest, TAnswer>(TRequest request,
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
                    await AuthenticateAsync(deadline.Left, cancellation).ConfigureAwait(false);
                    token = Volatile.Read(ref _token);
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
                        ToOptions(token, deadline.ToUtc(), cancellation), request);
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
                        _ownFollower?.Start();
                        NoteMembersIn(answer);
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
                && TryReauthenticate(error.Status.Detail, token) && !deadline.HasPassed)
            {
                staleTokens++;
            }
            catch (RpcException error) when (!cancellation.IsCancellationRequested && !deadline.HasPassed
                && MayRetry(error, isRead, attempt + (endpoint is null ? Endpoints.Count - 1 : 0), deadline))
            {
                Log.CallRepeated(error.Status.Detail);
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
        return Errors.Describe(failure, request as IMessage, keys, endpoint, isLate ? deadline.Limit : null);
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
            bool stalls = TokenStalls.ReportLate(endpoint, token);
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

    private async Task RefreshMembersAsync(TimeSpan interval)
    {
        while (!_closing.IsCancellationRequested)
        {
            try
            {
                await Task.Delay(interval, Options.TimeProvider, _closing.Token).ConfigureAwait(false);

                // Without a time limit, one call that gets no answer would block all later refreshes.
                await UseMembersAsync(Options.CallTimeout ?? s_ownCallTimeout, _closing.Token).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                // The refresh has failed. The client keeps its current endpoints, and tries again after the next interval.
                if (!_closing.IsCancellationRequested)
                {
                    Log.NamesNotFound(error.Message);
                }
            }
        }
    }
}
