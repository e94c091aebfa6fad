using Grpc.Core;
using Quorate.Client.Namespacing;
using Quorate.Client.Telemetry;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Client.Connections;

/// <summary>
/// The state that a client shares with the clients that <c>InNamespace</c> creates from it: the endpoints and the token.
/// </summary>
internal class ClusterConnection : IAsyncDisposable
{
    /// <summary>The time limit for logins and for refreshing the member list, if the options have no call timeout.</summary>
    private static readonly TimeSpan s_ownCallTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Lets only one call at a time log in. It is never disposed, because calls that wait for it would then wait forever.
    /// </summary>
    private readonly SemaphoreSlim _authenticating = new(1, 1);
    private readonly CancellationTokenSource _closing = new();
    private readonly MemberFollower? _ownFollower;
    private readonly UnaryCallRetrier _calls;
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

        _calls = new UnaryCallRetrier(this, _ownFollower);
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
        _calls.RunAsync(request, call, isRead, needsToken: true, new Deadline(Options, timeout), keys, cancellation).AsTask();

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
                AuthenticateResponse response = await _calls.RunAsync(request, static (calls, options, it) =>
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
