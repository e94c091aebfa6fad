using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Http.Listening;
using Quorate.Protocol;
using Quorate.Replication.Joining;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Membership;
using Quorate.Server.Security;
using Quorate.Transport;
using Quorate.Transport.NameResolution;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Server.Hosting.Joining;

/// <summary>
/// Calls the client ports of other members with the certificates and credentials of the --join flags. Each call has its own
/// connection, because members come and go and change their addresses while this one waits.
/// </summary>
internal sealed class JoinNetwork : IJoinNetwork
{
    private const int MaxDescriptionBytes = 64 * 1024;

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);

    /// <summary>A little longer than a member waits for a commit by default.</summary>
    private static readonly TimeSpan s_changeTimeout = TimeSpan.FromSeconds(10);

    private readonly JoinFlags _flags;
    private readonly PeerCalls _calls;
    private readonly HttpConnector _connector;
    private readonly ConcurrentDictionary<JoinEndpoint, string> _tokens = new();

    /// <param name="own">The member's TLS settings for clients, which are the defaults.</param>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public JoinNetwork(JoinFlags flags, TlsFiles own, PeerCalls calls)
    {
        (_flags, _calls) = (flags, calls);
        (string Cert, string Key) files =
            own.ClientCertFile.Length > 0 ? (own.ClientCertFile, own.ClientKeyFile) : (own.CertFile, own.KeyFile);
        files = flags.Cert.Value.Length > 0 ? (flags.Cert.Value, flags.Key.Value) : files;
        var tls = new TlsFiles
        {
            CertFile = files.Cert,
            KeyFile = files.Key,
            TrustedCaFile = flags.CaCert.Value.Length > 0 ? flags.CaCert.Value : own.TrustedCaFile,
            TrustsAnyServer = flags.InsecureSkipTlsVerify.Value,
            Protocols = own.Protocols,
        };
        if (tls.IsConfigured)
        {
            tls.Check();
        }

        _connector = new HttpConnector(tls.CreateClient(), proxies: null);
        _ = ReadPassword();
    }

    public IReadOnlyCollection<ulong> CalledIds => _calls.RecentIds;

    public Task<IReadOnlyList<JoinEndpoint>> ResolveAsync(string url, CancellationToken cancellation) =>
        TryAsync<IReadOnlyList<JoinEndpoint>>(async limit =>
        {
            EtcdUrl parsed = EtcdUrl.GetValidationError(url) is { } error ? throw new FormatException(error) : EtcdUrl.Parse(url);
            if (parsed.IsUnix || IPAddress.TryParse(parsed.Host, out _))
            {
                return [new JoinEndpoint(url)];
            }

            IPAddress[] addresses = await MemberAddresses.FindAsync(parsed.Host, limit).ConfigureAwait(false);
            return [.. addresses.Select(address => new JoinEndpoint(url, address.ToString()))];
        }, s_timeout, cancellation);

    public async Task<MemberListing> ListAsync(JoinEndpoint endpoint, bool isLinearizable, TimeSpan timeout,
        CancellationToken cancellation)
    {
        MemberListResponse response = await CallAsync(endpoint, (cluster, options) =>
            cluster.MemberListAsync(new MemberListRequest { Linearizable = isLinearizable }, options), timeout, cancellation)
            .ConfigureAwait(false);
        return response.Header is { ClusterId: not 0 } header
            ? new MemberListing(endpoint, header.ClusterId, header.MemberId, [.. response.Members.Select(member =>
                new ClusterMember(member.ID, [.. member.PeerURLs], member.Name, [.. member.ClientURLs], member.IsLearner))])
            : throw new EtcdException(StatusCode.Unavailable, "the answer has no cluster id; is it from a proxy?");
    }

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

    public Task<WaitingMember> DescribeAsync(JoinEndpoint endpoint, CancellationToken cancellation) => TryAsync(async limit =>
    {
        (Uri uri, SocketsHttpHandler handler) = Connect(endpoint);
        using var http = new HttpClient(handler) { MaxResponseContentBufferSize = MaxDescriptionBytes };
        using HttpResponseMessage response = await http.GetAsync(new Uri(uri, WaitingMember.Path), limit).ConfigureAwait(false);
        return WaitingMember.FromJson(await response.Content.ReadAsStringAsync(limit).ConfigureAwait(false))
            ?? throw new FormatException("it is not a member that has --join and no data");
    }, s_timeout, cancellation);

    /// <summary>Runs a call within a time limit, and converts its errors into an <see cref="EtcdException"/>.</summary>
    private static async Task<T> TryAsync<T>(Func<CancellationToken, Task<T>> call, TimeSpan timeout,
        CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(timeout);
        try
        {
            return await call(limit.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is RpcException or HttpRequestException or IOException or SocketException
            or FormatException or OperationCanceledException)
        {
            cancellation.ThrowIfCancellationRequested();
            throw limit.IsCancellationRequested ? new EtcdException(StatusCode.DeadlineExceeded, "no answer") : Translate(error);
        }
    }

    private static EtcdException Translate(Exception error)
    {
        if (error is not RpcException { Status.DebugException: null } refusal)
        {
            Exception cause = ((error as RpcException)?.Status.DebugException ?? error).GetBaseException();
            bool lacksGrpc = cause is HttpProtocolException or HttpIOException
                || cause.Message.Contains("HTTP/2", StringComparison.Ordinal)
                || cause.Message.Contains("no application protocol", StringComparison.Ordinal);
            return new EtcdException(StatusCode.Unavailable, lacksGrpc
                ? "it serves no gRPC: it has no cluster yet, or expects other TLS settings"
                : cause.Message);
        }

        string? advice = refusal.Trailers.GetValueBytes(EtcdException.AdviceTrailer) is { } sent
            ? Encoding.UTF8.GetString(sent)
            : null;
        return new EtcdException(refusal.StatusCode, refusal.Status.Detail)
        {
            Advice = NeedsLogin(refusal) ? "give --join-user or --join-cert a user with the role root" : advice,
        };
    }

    private static bool NeedsLogin(RpcException error) => EtcdErrors.KindOf(error.Status.Detail) is EtcdErrorKind.UserNameEmpty
        or EtcdErrorKind.InvalidAuthToken or EtcdErrorKind.AuthOldRevision or EtcdErrorKind.PermissionDenied
        or EtcdErrorKind.UserNotFound
        || error.Status.Detail.StartsWith("auth: ", StringComparison.Ordinal);

    /// <summary>Members may also announce URLs without TLS. The password goes there only if --join has such a URL, too.</summary>
    private bool MayLogIn(JoinEndpoint endpoint) =>
        _flags.User.Value.Length > 0 && (EtcdUrl.Parse(endpoint.Url).IsTls || _flags.Urls.Value.Any(url => !url.IsTls));

    /// <summary>Logs in only if a member asks for it. So the same flags work before and after users are turned on.</summary>
    private Task<T> CallAsync<T>(JoinEndpoint endpoint, Func<Cluster.ClusterClient, CallOptions, AsyncUnaryCall<T>> call,
        TimeSpan timeout, CancellationToken cancellation) => TryAsync(async limit =>
    {
        (Uri uri, SocketsHttpHandler handler) = Connect(endpoint);
        using var channel = GrpcChannel.ForAddress(uri, new() { HttpHandler = handler, DisposeHttpClient = true });
        try
        {
            return await SendAsync().ConfigureAwait(false);
        }
        catch (RpcException error) when (MayLogIn(endpoint) && NeedsLogin(error))
        {
            _tokens.TryRemove(endpoint, out _);
            var login = new AuthenticateRequest { Name = _flags.User.Value.Split(':')[0], Password = ReadPassword() };
            _tokens[endpoint] = (await new Protocol.Auth.AuthClient(channel).AuthenticateAsync(login, cancellationToken: limit)
                .ConfigureAwait(false)).Token;
            return await SendAsync().ConfigureAwait(false);
        }

        Task<T> SendAsync() => call(new Cluster.ClusterClient(channel), new CallOptions(
            _tokens.TryGetValue(endpoint, out string? token) ? new Metadata { { "token", token } } : null,
            cancellationToken: limit)).ResponseAsync;
    }, timeout, cancellation);

    private (Uri Uri, SocketsHttpHandler Handler) Connect(JoinEndpoint endpoint)
    {
        var url = EtcdUrl.Parse(endpoint.Url);
        var uri = new Uri($"{(url.IsTls ? "https" : "http")}://{(url.IsUnix ? "localhost" : url.Address)}");
        return (uri, url.IsUnix
            ? _connector.CreateHandler(BoundSockets.PlaceOf(url), Path.GetFileName(url.Host).Split(':')[0])
            : _connector.CreateHandler(new IPEndPoint(IPAddress.Parse(endpoint.Address ?? url.Host), url.Port), url.Host));
    }

    /// <summary>Reads the file for each login, so that a member which waits gets a corrected password.</summary>
    private string ReadPassword()
    {
        if (_flags.PasswordFile.Value is not { Length: > 0 } path)
        {
            return _flags.User.Value.Split(':', 2) is [_, string password] ? password : _flags.Password.Value;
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
}
