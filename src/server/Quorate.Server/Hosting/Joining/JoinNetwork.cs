using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Client.Members;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.NameResolution;
using Quorate.Protocol.Transport.Tls;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Joining;

/// <summary>
/// Calls the client ports of other members with the certificates and credentials of the --join flags. Outside
/// <see cref="KeepConnectionsAsync"/>, each call has its own connection, because members come and go and change their addresses.
/// </summary>
internal sealed class JoinNetwork : IJoinNetwork
{
    private const string CheckTls = "check the scheme in --join, and --cluster-secret or --join-cacert and --join-cert";

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The time limit for a change of membership, a spare's offer, or the check of the credentials. It is a little longer than
    /// the called member waits for a commit by default, so that its own answer arrives first.
    /// </summary>
    private static readonly TimeSpan s_changeTimeout = TimeSpan.FromSeconds(10);

    private readonly JoinFlags _flags;
    private readonly OwnIdsExpectedByPeers _calls;
    private readonly ConnectionFlagValues _tls;
    private readonly EndpointResolver _given;
    private readonly bool _joinsOwnHost;
    private readonly ConcurrentDictionary<JoinEndpoint, string?> _tokens = new();

    /// <summary>
    /// The endpoints whose member was last seen waiting for its cluster. They are asked over HTTP/1.1 before gRPC is tried again,
    /// because with TLS a waiting member would log every refused gRPC attempt.
    /// </summary>
    private readonly ConcurrentDictionary<JoinEndpoint, bool> _waiting = new();

    private KeptConnections _connections = KeptConnections.None;

    /// <param name="urls">The endpoints of --join, with their schemes.</param>
    /// <param name="tls">The settings for endpoints with TLS; null for the defaults.</param>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public JoinNetwork(JoinFlags flags, IReadOnlyList<EtcdUrl> urls, FileTlsOptions? tls, OwnIdsExpectedByPeers calls)
    {
        (_flags, _calls, _given) = (flags, calls, new(new() { Endpoints = [.. urls.Select(url => url.Text)] }));
        _joinsOwnHost = urls.Any(url => LoopbackRule.LeadsToOwnHost(url.Text));
        _tls = new ConnectionFlagValues { Tls = tls };
        _ = ReadPassword();
    }

    public IReadOnlyCollection<ulong> CalledIds => _calls.RecentIds;

    public IReadOnlyCollection<string> Callers => _calls.RecentCallers;

    public Task<IReadOnlyList<JoinEndpoint>> ResolveAsync(string url, CancellationToken cancellation) =>
        TryAsync<IReadOnlyList<JoinEndpoint>>(async limit =>
        {
            var parsed = ClientEndpoint.Parse(url);
            if (parsed.Place is not DnsEndPoint)
            {
                return [new JoinEndpoint(url)];
            }

            IPAddress[] addresses = await MemberHostResolver.FindAsync(parsed.Host, limit).ConfigureAwait(false);
            return [.. addresses.Select(address => new JoinEndpoint(url, address.ToString()))];
        }, s_timeout, cancellation);

    public async Task KeepConnectionsAsync(Func<IJoinNetwork, Task> steps)
    {
        var keeping = (JoinNetwork)MemberwiseClone();
        keeping._connections = new KeptConnections(TimeProvider.System);
        try
        {
            await steps(keeping).ConfigureAwait(false);
        }
        finally
        {
            await keeping._connections.CloseAsync().ConfigureAwait(false);
        }
    }

    public bool IsOnOtherHost(JoinEndpoint endpoint) =>
        IPAddress.TryParse(endpoint.Address ?? ClientEndpoint.Parse(endpoint.Url).Host, out IPAddress? address)
        && !LocalAddresses.Contains(address);

    /// <summary>Tests whether the credentials have the root role, which a change of membership needs.</summary>
    public Task CheckCredentialsAsync(JoinEndpoint endpoint, CancellationToken cancellation)
    {
        _tokens.TryRemove(endpoint, out _);
        return ReadOrExplainAsync(endpoint, () => InvokeAsync(endpoint, RootRoleCheck.Start, s_changeTimeout, cancellation),
            s_timeout, cancellation);
    }

    public Task<MemberListing> ListAsync(JoinEndpoint endpoint, bool isLinearizable, TimeSpan timeout,
        CancellationToken cancellation) =>
        ReadOrExplainAsync(endpoint, () => ReadListAsync(endpoint, isLinearizable, timeout, cancellation), timeout, cancellation);

    /// <summary>
    /// Makes a call that may be repeated. If the endpoint refuses gRPC, this asks it over HTTP/1.1 what it is, because the error
    /// of the refusal depends on the system and its TLS library.
    /// </summary>
    private async Task<T> ReadOrExplainAsync<T>(JoinEndpoint endpoint, Func<Task<T>> read, TimeSpan timeout,
        CancellationToken cancellation)
    {
        if (_waiting.TryRemove(endpoint, out _))
        {
            _ = await FindHttpErrorAsync(endpoint, timeout, cancellation).ConfigureAwait(false);
        }

        try
        {
            return await read().ConfigureAwait(false);
        }
        catch (NotServedException error)
        {
            EtcdException? httpError = await FindHttpErrorAsync(endpoint, timeout, cancellation).ConfigureAwait(false);
            if (httpError is NotServedException { Remedy: { } remedy })
            {
                // A waiting member ends a handshake for HTTP/2 before it shows its certificate, so only this error has the cause.
                throw new JoinFlagException(httpError.Message, remedy);
            }

            if (httpError is not null)
            {
                throw new JoinFlagException(UsesTls(endpoint) ? error.Message : "it closes the connection, and may expect TLS",
                    $"{CheckTls}; also that it is a client URL, not a peer URL or a load balancer without a running member");
            }
        }

        try
        {
            // The endpoint answers HTTP, but not as a waiting member. It may have stopped waiting between the two requests, so
            // try once more.
            return await read().ConfigureAwait(false);
        }
        catch (NotServedException)
        {
            throw new JoinFlagException("this is not the client port of a member",
                "give --join the client URLs (port 2379 by default), not the peer URLs");
        }
    }

    /// <summary>Returns why an endpoint does not respond to HTTP/1.1; null if it does.</summary>
    /// <exception cref="EtcdException">
    /// The endpoint is unreachable, or it is a member that still waits for its cluster.
    /// </exception>
    private async Task<EtcdException?> FindHttpErrorAsync(JoinEndpoint endpoint, TimeSpan timeout, CancellationToken cancellation)
    {
        try
        {
            if (await TryDescribeAsync(endpoint, timeout, cancellation).ConfigureAwait(false) is null)
            {
                return null;
            }
        }
        catch (EtcdException error) when (error is NotServedException
            || (UsesTls(endpoint) && error.InnerException is SocketException { SocketErrorCode: SocketError.ConnectionReset }))
        {
            return error;
        }

        _waiting[endpoint] = true;
        throw new EtcdException(StatusCode.Unavailable, "it has no cluster yet");
    }

    private async Task<MemberListing> ReadListAsync(JoinEndpoint endpoint, bool isLinearizable, TimeSpan timeout,
        CancellationToken cancellation)
    {
        MemberListResponse response = await CallAsync(endpoint, (cluster, options) =>
            cluster.MemberListAsync(new MemberListRequest { Linearizable = isLinearizable }, options), timeout, cancellation)
            .ConfigureAwait(false);
        return response.Header is { ClusterId: not 0 } header
            ? new MemberListing(endpoint, header.ClusterId, header.MemberId, [.. response.Members.Select(member =>
                new ClusterMember(member.ID, [.. member.PeerURLs], member.Name, [.. member.ClientURLs], member.IsLearner))])
            : throw new EtcdException(StatusCode.Unavailable, "the response has no cluster id; is it from a proxy?");
    }

    public Task ReadKeyAsync(JoinEndpoint endpoint, TimeSpan timeout, CancellationToken cancellation) =>
        InvokeAsync(endpoint, (calls, options) => new KV.KVClient(calls)
            .RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("health"), CountOnly = true }, options),
            timeout, cancellation);

    public Task AddLearnerAsync(JoinEndpoint endpoint, IReadOnlyList<string> peerUrls, CancellationToken cancellation) =>
        CallAsync(endpoint, (cluster, options) =>
            cluster.MemberAddAsync(new MemberAddRequest { IsLearner = true, PeerURLs = { peerUrls } }, options),
            s_changeTimeout, cancellation);

    public Task PromoteAsync(JoinEndpoint endpoint, ulong id, CancellationToken cancellation) =>
        CallAsync(endpoint, (cluster, options) => cluster.MemberPromoteAsync(new MemberPromoteRequest { ID = id }, options),
            s_changeTimeout, cancellation);

    public Task UpdateAsync(JoinEndpoint endpoint, ulong id, IReadOnlyList<string> peerUrls, CancellationToken cancellation) =>
        CallAsync(endpoint, (cluster, options) =>
            cluster.MemberUpdateAsync(new MemberUpdateRequest { ID = id, PeerURLs = { peerUrls } }, options),
            s_changeTimeout, cancellation);

    public Task RemoveAsync(JoinEndpoint endpoint, ulong id, CancellationToken cancellation) =>
        CallAsync(endpoint, (cluster, options) => cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = id }, options),
            s_changeTimeout, cancellation);

    public Task<SpareOfferResponse> OfferAsync(JoinEndpoint endpoint, SpareOfferRequest offer, CancellationToken cancellation) =>
        InvokeAsync(endpoint, (calls, options) => new Contacts.ContactsClient(calls).SpareOfferAsync(offer, options),
            s_changeTimeout, cancellation);

    public async Task<WaitingMember> DescribeAsync(JoinEndpoint endpoint, CancellationToken cancellation) =>
        await TryDescribeAsync(endpoint, s_timeout, cancellation).ConfigureAwait(false)
        ?? throw new EtcdException(StatusCode.Unavailable, "it is not a member that has --join and no data");

    private Task<WaitingMember?> TryDescribeAsync(JoinEndpoint endpoint, TimeSpan timeout,
        CancellationToken cancellation) => TryAsync(async limit =>
    {
        var url = ClientEndpoint.Parse(endpoint.Url);
        Uri uri = url.ToUri(hasTlsOptions: false);
        EndPoint place = endpoint.Address is { } address ? new IPEndPoint(IPAddress.Parse(address), url.Port) : url.Place;
        TlsClient tls = SettingsFor(endpoint).ReadTls()?.Client ?? TlsClient.Default;
        return await new WaitingMemberClient(new HttpConnector(tls, proxies: null), uri, place, url.ServerName)
            .DescribeAsync(limit).ConfigureAwait(false);
    }, timeout, cancellation);

    /// <summary>Runs a call within a time limit, and converts its errors into an <see cref="EtcdException"/>.</summary>
    private async Task<T> TryAsync<T>(Func<CancellationToken, Task<T>> call, TimeSpan timeout,
        CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(timeout);
        try
        {
            return await call(limit.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or HttpRequestException or IOException or SocketException
            or FormatException or ArgumentException or OperationCanceledException)
        {
            cancellation.ThrowIfCancellationRequested();
            throw limit.IsCancellationRequested
                ? new EtcdException(StatusCode.DeadlineExceeded, "no response")
                : Translate(error);
        }
    }

    private EtcdException Translate(Exception error)
    {
        if (error is EtcdException { InnerException: RpcException { Status.DebugException: null } } refusal)
        {
            if (NeedsLogin(refusal) || refusal.Kind == EtcdErrorKind.AuthenticationFailed)
            {
                return new JoinFlagException(refusal.Message,
                    "give --join-user and its password, or --join-cert, for a user with the role root")
                {
                    NeedsLogin = true,
                };
            }

            return refusal.Code == StatusCode.Unimplemented ? new NotServedException("it serves no gRPC", refusal.Code)
                : refusal;
        }

        if (error.InnerException is RpcException { Status.DebugException: NoConnectionException { Refusal: { } alert } })
        {
            return new JoinFlagException(alert, CheckTls);
        }

        Exception cause = error.GetBaseException();
        if (CertificateTrust.IsUnknownAuthority(cause.Message) && _tls.Tls is { Client.Own: RenewingCertificate })
        {
            return new NotServedException($"the host has another cluster secret, or none: {cause.Message}")
            {
                Remedy = "give all hosts a copy of the same file for --cluster-secret",
            };
        }

        return cause is not (SocketException or TimeoutException)
            && CallFailure.Causes(error).Any(each => each is HttpRequestException or HttpIOException)
            ? new NotServedException(TlsAlert.Of(cause) ?? CallFailure.Reason(error))
            {
                Remedy = IsAboutCertificate(cause) ? CheckTls : null,
            }
            : new EtcdException(StatusCode.Unavailable, cause.Message, cause);
    }

    private static bool IsAboutCertificate(Exception cause) =>
        TlsAlert.CodeOf(cause) is { } alert ? TlsAlert.IsAboutCertificate(alert) : CertificateTrust.IsRefusal(cause.Message);

    private static bool NeedsLogin(EtcdException error) => ClusterConnection.IsStale(error.Detail)
        || error.Kind is EtcdErrorKind.PermissionDenied or EtcdErrorKind.UserNotFound
        || error.Detail.StartsWith("auth: ", StringComparison.Ordinal);

    /// <summary>
    /// Whether the password may be sent to an endpoint. Calls without it go to any URL, because they carry no secret, and a
    /// joining member must not overlook a running cluster. A remote voter may advertise 127.0.0.1, where any local program may
    /// listen, so such a URL gets the password only if --join leads to this host too.
    /// </summary>
    private bool MayLogIn(JoinEndpoint endpoint) => _flags.User.Value.Length > 0 && _given.Allows(endpoint.Url)
        && (_joinsOwnHost || !LoopbackRule.LeadsToOwnHost(endpoint.Url));

    private Task<T> CallAsync<T>(JoinEndpoint endpoint, Func<Cluster.ClusterClient, CallOptions, AsyncUnaryCall<T>> call,
        TimeSpan timeout, CancellationToken cancellation) =>
        InvokeAsync(endpoint, (calls, options) => call(new Cluster.ClusterClient(calls), options), timeout, cancellation);

    /// <summary>
    /// Makes a call, and logs in only if the member demands it. So the same flags work before and after authentication is
    /// enabled.
    /// </summary>
    private Task<T> InvokeAsync<T>(JoinEndpoint endpoint, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call,
        TimeSpan timeout, CancellationToken cancellation) => TryAsync(async limit =>
    {
        ConnectionFlagValues anonymous = SettingsFor(endpoint) with { DialTimeout = timeout, CallTimeout = timeout };
        try
        {
            return await SendAsync(anonymous with { Token = _tokens.GetValueOrDefault(endpoint) ?? "" }).ConfigureAwait(false);
        }
        catch (EtcdException error) when (MayLogIn(endpoint) && NeedsLogin(error))
        {
            return await SendAsync(anonymous with { User = _flags.User.Value, Password = ReadPassword() }).ConfigureAwait(false);
        }

        Task<T> SendAsync(ConnectionFlagValues settings) => _connections.UseAsync(endpoint, () => Connect(settings), CallAsync);

        EtcdClient Connect(ConnectionFlagValues settings)
        {
            // Connect to exactly the endpoint's address, because each address of a name may belong to a different member.
            EtcdClientOptions any = settings.ToOptions();
            return new EtcdClient(endpoint.Address is { } address
                ? any with { Lookup = (_, _) => Task.FromResult<IPAddress[]>([IPAddress.Parse(address)]) }
                : any);
        }

        async Task<T> CallAsync(EtcdClient client)
        {
            try
            {
                return await client.CallAsync(call, isRead: false, limit, timeout).ConfigureAwait(false);
            }
            finally
            {
                _tokens[endpoint] = client.Connection.Token;
            }
        }
    }, timeout, cancellation);

    private static bool UsesTls(JoinEndpoint endpoint) => ClientEndpoint.Parse(endpoint.Url).UsesTls(hasTlsOptions: false);

    private ConnectionFlagValues SettingsFor(JoinEndpoint endpoint) =>
        (UsesTls(endpoint) ? _tls : new ConnectionFlagValues()) with { Endpoints = [endpoint.Url] };

    /// <summary>
    /// Returns the password from --join-password-file or, without that flag, from --join-password. The file is read anew for each
    /// login, so that a waiting member picks up a corrected password.
    /// </summary>
    private string ReadPassword()
    {
        if (_flags.PasswordFile.Value is not { Length: > 0 } path)
        {
            return _flags.Password.Value;
        }

        try
        {
            return File.ReadLines(path).FirstOrDefault("");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new IOException($"cannot read --join-password-file: {error.Message}", error);
        }
    }

    /// <summary>
    /// The endpoint has accepted the TCP connection, but has failed the TLS handshake or does not speak the protocol of the
    /// request.
    /// </summary>
    private sealed class NotServedException(string message, StatusCode code = StatusCode.Unavailable)
        : EtcdException(code, message)
    {
        /// <summary>What to do if either side has refused the other's certificate; null after other failures.</summary>
        public string? Remedy { get; init; }
    }
}
