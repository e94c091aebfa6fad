using Grpc.Core;
using Quorate.Client.Namespacing;
using Quorate.Client.Telemetry;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Client.Connections;

/// <summary>
/// The state that a client shares with its namespaces: the endpoints and the token. It also decides which calls are repeated
/// after a failure. A call is repeated if it found no connection, or if it changes nothing. Any other call may already have had
/// an effect.
/// </summary>
internal class ClusterConnection : IAsyncDisposable
{
    private const int MostTokens = 3;

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(1);

    private readonly SemaphoreSlim _authenticating = new(1, 1);
    private string? _token;
    private string? _found;
    private long _refreshedAt;
    private long _seenRevision;

    public ClusterConnection(EtcdClientOptions options)
    {
        Options = options = EffectiveOptions.Of(options);
        Log = new ClientLog(options.LoggerFactory.CreateLogger(ClientTelemetry.Name));
        Endpoints = new EndpointPool(options, Log);
        _token = options.Token;
        _refreshedAt = options.TimeProvider.GetTimestamp();
    }

    public EtcdClientOptions Options { get; }

    public ClientLog Log { get; }

    public EndpointPool Endpoints { get; }

    /// <summary>Makes a unary call. If it is safe, the call is repeated at another member when a member fails.</summary>
    /// <param name="request">The argument of <paramref name="call"/>, so that callers can pass a static function.</param>
    /// <param name="call">Starts the call at a member. It runs once for each attempt.</param>
    /// <param name="isRead">The call changes nothing, so it is safe to repeat it even if a member may have received it.</param>
    /// <param name="timeout">The time limit for all attempts together; null for no limit.</param>
    /// <param name="keys">The namespace of the client that makes the call, if it has one.</param>
    /// <exception cref="EtcdException">The cluster refused the request, or no member can be reached.</exception>
    public Task<TAnswer> CallAsync<TRequest, TAnswer>(TRequest request,
        Func<CallInvoker, CallOptions, TRequest, AsyncUnaryCall<TAnswer>> call, bool isRead, TimeSpan? timeout,
        CancellationToken cancellation, KeyNamespace? keys = null)
    {
        RefreshMembers();
        return RepeatAsync(request, call, isRead, needsToken: true, timeout is { } limit ? DateTime.UtcNow + limit : null, keys,
            cancellation);
    }

    /// <summary>Opens a stream. It also returns the endpoint, so that the caller can avoid it if the stream fails.</summary>
    public async Task<(T Stream, Endpoint Endpoint)> OpenAsync<T>(Func<CallInvoker, CallOptions, T> call,
        CancellationToken cancellation, Metadata? headers = null)
    {
        await AuthenticateAsync(null, cancellation).ConfigureAwait(false);
        CallOptions options = ToOptions(Volatile.Read(ref _token), null, cancellation);
        if (headers is not null)
        {
            options = options.WithHeaders([.. options.Headers ?? [], .. headers]);
        }

        Endpoint endpoint = await Endpoints.NextAsync(cancellation).ConfigureAwait(false);
        return (call(endpoint.Calls, options), endpoint);
    }

    /// <summary>Records the revision of an answer. Returns false if an earlier answer had a higher one.</summary>
    public bool Advance(long revision)
    {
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

        return Options.User is not null;
    }

    /// <summary>Replaces the token. Tests use it to simulate a token that has expired.</summary>
    internal void ReplaceToken(string token) => Volatile.Write(ref _token, token);

    /// <summary>Whether a member has refused a request because the token is missing, expired or outdated.</summary>
    /// <param name="error">The text of an error, or the reason for which a watch was cancelled.</param>
    public static bool IsStale(string error) => CallFailure.KindOf(error)
        is EtcdErrorKind.InvalidAuthToken or EtcdErrorKind.UserNameEmpty or EtcdErrorKind.AuthOldRevision;

    /// <summary>The exception names the client, because that is what the user has disposed.</summary>
    public static void ThrowIfDisposed(bool isDisposed)
    {
        if (isDisposed)
        {
            throw new ObjectDisposedException("Quorate.Client.EtcdClient");
        }
    }

    /// <summary>Requests a token if the client has a user and no token yet.</summary>
    public async Task AuthenticateAsync(DateTime? deadline, CancellationToken cancellation)
    {
        if (Options.User is null || Volatile.Read(ref _token) is not null)
        {
            return;
        }

        await _authenticating.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            if (Volatile.Read(ref _token) is null)
            {
                var request = new AuthenticateRequest { Name = Options.User, Password = Options.Password ?? "" };
                AuthenticateResponse response = await RepeatAsync(request, static (calls, options, it) =>
                    new Auth.AuthClient(calls).AuthenticateAsync(it, options), isRead: true, needsToken: false,
                    deadline ?? DateTime.UtcNow + (Options.CallTimeout ?? TimeSpan.FromSeconds(5)), keys: null, cancellation)
                    .ConfigureAwait(false);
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

    /// <summary>Reads the list of members from the cluster, and uses their client URLs from then on.</summary>
    public async Task UseMembersAsync(CancellationToken cancellation)
    {
        MemberListResponse response = await CallAsync(new MemberListRequest(), static (calls, options, request) =>
            new Cluster.ClusterClient(calls).MemberListAsync(request, options), isRead: true, Options.CallTimeout, cancellation)
            .ConfigureAwait(false);
        string[] urls = [.. response.Members.Where(member => !member.IsLearner).SelectMany(member => member.ClientURLs)];
        if (urls.Length > 0)
        {
            string found = string.Join(", ", urls.Order(StringComparer.Ordinal));
            if (Interlocked.Exchange(ref _found, found) != found)
            {
                Log.MembersFound(found);
            }

            await Endpoints.ReplaceAsync(urls, cancellation).ConfigureAwait(false);
        }
    }

    public virtual ValueTask DisposeAsync()
    {
        Endpoints.Dispose();
        _authenticating.Dispose();
        return default;
    }

    private async Task<TAnswer> RepeatAsync<TRequest, TAnswer>(TRequest request,
        Func<CallInvoker, CallOptions, TRequest, AsyncUnaryCall<TAnswer>> call, bool isRead, bool needsToken, DateTime? deadline,
        KeyNamespace? keys, CancellationToken cancellation)
    {
        int staleTokens = 0;
        for (int attempt = 1; ; attempt++)
        {
            Endpoint? endpoint = null;
            string? token = null;
            bool wasConnected = false;
            long connections = 0;
            try
            {
                if (needsToken)
                {
                    await AuthenticateAsync(deadline, cancellation).ConfigureAwait(false);
                    token = Volatile.Read(ref _token);
                }

                endpoint = await Endpoints.NextAsync(cancellation).ConfigureAwait(false);
                (wasConnected, connections) = (endpoint.IsConnected, endpoint.ConnectionsMade);
                TAnswer answer = await AwaitAsync(
                    call(NamespaceInterceptor.Apply(keys, endpoint.Calls), ToOptions(token, deadline, cancellation), request),
                    endpoint, isRead).ConfigureAwait(false);
                endpoint.Succeeded();
                return answer;
            }
            catch (RpcException error) when (needsToken && IsStale(error.Status.Detail) && staleTokens++ < MostTokens
                && ForgetToken(token))
            {
                // The member refused the token before it did anything, so the call is repeated with a new one.
                continue;
            }
            catch (RpcException error) when (!cancellation.IsCancellationRequested && !(deadline < DateTime.UtcNow)
                && MayRepeat(error, isRead, attempt))
            {
                Log.CallRepeated(error.Status.Detail);
                if (endpoint is not null)
                {
                    Endpoints.Avoid(endpoint, CallFailure.Reason(error));
                }
            }
            catch (RpcException error)
            {
                cancellation.ThrowIfCancellationRequested();
                if (endpoint is not null && (CallFailure.FoundNoConnection(error) || CallFailure.LostConnection(error)))
                {
                    Endpoints.Avoid(endpoint, CallFailure.Reason(error));
                }

                throw deadline < DateTime.UtcNow
                    ? new EtcdException(StatusCode.DeadlineExceeded, "context deadline exceeded", error)
                    {
                        // Without a connection, the request cannot have been sent.
                        MayHaveHappened = !isRead && endpoint is not null
                            && (wasConnected || endpoint.ConnectionsMade != connections),
                    }
                    : CallFailure.Explain(error, isRead, endpoint);
            }

            if (attempt >= Endpoints.Count)
            {
                await Task.Delay(s_pause, Options.TimeProvider, cancellation).ConfigureAwait(false);
            }
        }
    }

    private Task<T> AwaitAsync<T>(AsyncUnaryCall<T> call, Endpoint endpoint, bool isRead) =>
        Endpoints.Count > 1 ? AwaitOrLeaveAsync(call, endpoint, isRead) : call.ResponseAsync;

    /// <summary>
    /// Waits for an answer. After a second without one, it checks whether the member answers anything at all. If not, later calls
    /// go to other members, and so does this one if it is a read.
    /// </summary>
    private async Task<T> AwaitOrLeaveAsync<T>(AsyncUnaryCall<T> call, Endpoint endpoint, bool isRead)
    {
        try
        {
            return await call.ResponseAsync.WaitAsync(s_patience, Options.TimeProvider).ConfigureAwait(false);
        }
        catch (TimeoutException error)
        {
            if (!await endpoint.AnswersAsync().ConfigureAwait(false) && !call.ResponseAsync.IsCompleted)
            {
                if (isRead)
                {
                    call.Dispose();
                    throw new RpcException(new Status(StatusCode.Unavailable, $"{endpoint.Address.Uri.Authority} gives no answer",
                        error));
                }

                Endpoints.Avoid(endpoint, "no answer");
            }
        }

        return await call.ResponseAsync.ConfigureAwait(false);
    }

    private static CallOptions ToOptions(string? token, DateTime? deadline, CancellationToken cancellation) =>
        new(string.IsNullOrEmpty(token) ? null : new Metadata { { "token", token } }, deadline, cancellation);

    /// <summary>
    /// Decides whether to repeat a failed call. Without a connection, no member received the call, so it is always safe to
    /// repeat. If the connection was lost during the call or the member has no leader, only reads are repeated. A new cluster
    /// refuses every call until its members have agreed on a version, so such a call is repeated until its time is over.
    /// </summary>
    private bool MayRepeat(RpcException error, bool isRead, int attempt)
    {
        if (EtcdErrors.KindOf(error.Status.Detail) == EtcdErrorKind.NotCapable)
        {
            return true;
        }

        bool foundNone = CallFailure.FoundNoConnection(error);
        return attempt < 2 * Endpoints.Count
            ? foundNone || (isRead && (error.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded
                || CallFailure.LostConnection(error)))
            : foundNone && Options.WaitsForMember;
    }

    private void RefreshMembers()
    {
        if (Options.MemberRefresh is { } pause
            && Options.TimeProvider.GetElapsedTime(Volatile.Read(ref _refreshedAt)) >= pause)
        {
            Volatile.Write(ref _refreshedAt, Options.TimeProvider.GetTimestamp());
            _ = RefreshAsync();
        }

        async Task RefreshAsync()
        {
            try
            {
                await UseMembersAsync(CancellationToken.None).ConfigureAwait(false);
            }
            catch (Exception error) when (error is EtcdException or RpcException or ObjectDisposedException)
            {
                Log.NamesNotFound(error.Message);
            }
        }
    }
}
