using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;
using Quorate.Client.Telemetry;
using Quorate.Protocol;
using Quorate.Transport;
using Quorate.Transport.Proxies;

namespace Quorate.Client.Connections;

/// <summary>
/// One address of a member, with the connection to it. A host name with several addresses becomes several endpoints.
/// </summary>
internal sealed class Endpoint : IDisposable
{
    private const int LongestPauseShift = 4;

    private static readonly TimeSpan s_firstPause = TimeSpan.FromMilliseconds(500);

    private readonly GrpcChannel? _channel;
    private readonly CallInvoker _calls;
    private readonly CallInvoker _observedCalls;
    private readonly EndpointSecurity _security;
    private readonly TimeProvider _time;
    private readonly EtcdClientOptions _options;
    private readonly Action _recovered;
    private readonly Lock _refreshing = new();
    private int _failures;
    private long _failedAt;
    private volatile bool _lacksLeader;
    private Task<MemberState>? _refresh;
    private int _connections;
    private long _connectionsMade;

    /// <param name="recovered">Called when the endpoint answers again after a failure.</param>
    public Endpoint(EndpointAddress address, EtcdClientOptions options, Action recovered)
    {
        Address = address;
        _recovered = recovered;
        _time = options.TimeProvider;
        _options = options;
        _security = new EndpointSecurity(options.Tls);
        _channel = options.Transport is null ? Open(address, options) : null;
        _calls = _channel?.CreateCallInvoker() ?? options.Transport!.Connect(address);
        _calls = options.Interceptor is { } interceptor ? _calls.Intercept(interceptor) : _calls;
        _observedCalls = _calls.Intercept(new TelemetryInterceptor(address.Uri));
    }

    public EndpointAddress Address { get; }

    public CallInvoker Calls => ClientTelemetry.IsObserved ? _observedCalls : _calls;

    /// <inheritdoc cref="EndpointSecurity.Refusal"/>
    public string? Refusal => _security.Refusal;

    /// <summary>The timestamp of the last failure.</summary>
    public long FailedAt => Volatile.Read(ref _failedAt);

    /// <summary>The last attempt to use the endpoint failed. Calls go to other endpoints until a probe succeeds.</summary>
    public bool IsAvoided => Volatile.Read(ref _failures) > 0;

    /// <summary>
    /// The endpoint failed at least twice in a row. A single failure may only mean that a stream ended and has to be reopened.
    /// </summary>
    public bool IsLost => Volatile.Read(ref _failures) > 1;

    /// <summary>The member knew no leader when it was last asked. Calls go to members with a leader first.</summary>
    public bool LacksLeader => _lacksLeader;

    /// <summary>A connection is open. Its TLS handshake may still be in progress.</summary>
    public bool IsConnected => _channel is null || Volatile.Read(ref _connections) > 0;

    /// <summary>The number of connections that were opened since the endpoint was created.</summary>
    public long ConnectionsMade => Volatile.Read(ref _connectionsMade);

    public void Failed()
    {
        Volatile.Write(ref _failedAt, _time.GetTimestamp());
        Interlocked.Increment(ref _failures);
    }

    public void Succeeded()
    {
        if (_failures != 0 && Interlocked.Exchange(ref _failures, 0) != 0)
        {
            _recovered();
        }
    }

    /// <summary>Records that the member has answered, and whether it knows a leader.</summary>
    public void Answered(bool hasLeader)
    {
        if (!hasLeader)
        {
            Volatile.Write(ref _failedAt, _time.GetTimestamp());
        }

        _lacksLeader = !hasLeader;
        Succeeded();
    }

    /// <summary>
    /// Checks in the background whether the member is usable again. The pause between two checks grows with each failure.
    /// </summary>
    public void Probe()
    {
        TimeSpan pause = s_firstPause * (1 << Math.Min(Volatile.Read(ref _failures), LongestPauseShift));
        if (_time.GetElapsedTime(FailedAt) >= pause)
        {
            _ = RefreshAsync();
        }
    }

    /// <summary>Checks the member and records its state. Callers share a check that is in progress.</summary>
    public Task<MemberState> RefreshAsync()
    {
        lock (_refreshing)
        {
            return _refresh = _refresh is { IsCompleted: false } ? _refresh : ProbeAsync();
        }
    }

    /// <summary>
    /// Asks the member for its state. It is not enough that it accepts connections, because the operating system does that even
    /// if the process hangs. A member checks the header "hasleader" before the token, so the request needs no token.
    /// </summary>
    public async Task<MemberState> CheckAsync()
    {
        try
        {
            StatusResponse status = await new Maintenance.MaintenanceClient(_calls)
                .StatusAsync(new StatusRequest(), [ClusterConnection.HasLeader], _options.UtcNow + _options.ConnectTimeout)
                .ConfigureAwait(false);
            return status.IsLearner ? MemberState.Unusable : MemberState.Usable;
        }
        catch (RpcException error) when (EtcdErrors.KindOf(error.Status.Detail) == EtcdErrorKind.NoLeader)
        {
            return MemberState.WithoutLeader;
        }
        catch (RpcException error)
        {
            return error.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Cancelled
                ? MemberState.Unusable : MemberState.Usable;
        }
        catch (ObjectDisposedException)
        {
            return MemberState.Unusable;
        }
    }

    public void Dispose() => _channel?.Dispose();

    private async Task<MemberState> ProbeAsync()
    {
        MemberState state = await CheckAsync().ConfigureAwait(false);
        if (state == MemberState.Unusable)
        {
            Failed();
        }
        else
        {
            Answered(hasLeader: state == MemberState.Usable);
        }

        return state;
    }

    private GrpcChannel Open(EndpointAddress address, EtcdClientOptions options)
    {
        var handler = new SocketsHttpHandler
        {
            // ConnectAsync below enforces the limit for the TCP connection. This longer one includes the TLS handshake.
            ConnectTimeout = options.ConnectTimeout * 2,
            ConnectCallback = async (_, cancellation) =>
            {
                Stream connection = await ConnectAsync(address, options, cancellation).ConfigureAwait(false);
                return address.Uri.Scheme != Uri.UriSchemeHttps ? connection
                    : await _security.SecureAsync(connection, address.ServerName, cancellation).ConfigureAwait(false);
            },
            EnableMultipleHttp2Connections = true,

            // Members close a connection if the client pings it while no call is open (spec 03 §9).
            KeepAlivePingPolicy = options.KeepsIdleConnectionsAlive ? HttpKeepAlivePingPolicy.Always
                : HttpKeepAlivePingPolicy.WithActiveRequests,
            KeepAlivePingDelay = options.KeepAliveTime,
            KeepAlivePingTimeout = options.KeepAliveTimeout,
            PooledConnectionIdleTimeout = Timeout.InfiniteTimeSpan,
            UseProxy = false,
            AllowAutoRedirect = false,
        };
        return GrpcChannel.ForAddress(address.Uri, new GrpcChannelOptions
        {
            HttpHandler = new DuplexRetryGuard(options.WrapHandler?.Invoke(handler) ?? handler),
            DisposeHttpClient = true,
            MaxReceiveMessageSize = options.MaxReceiveBytes,
            MaxSendMessageSize = options.MaxSendBytes,

            // No LoggerFactory: gRPC would log several lines for each failed attempt, and this client repeats many of them.
        });
    }

    private async Task<Stream> ConnectAsync(EndpointAddress address, EtcdClientOptions options, CancellationToken cancellation)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(options.ConnectTimeout);
        try
        {
            if (address.Address is DnsEndPoint target && options.Proxies?.For(target.Host, target.Port) is { } proxy)
            {
                Stream connection = await ConnectAsync(new DnsEndPoint(proxy.DnsSafeHost, proxy.Port), timeout.Token)
                    .ConfigureAwait(false);
                return await ProxyTunnel.OpenAsync(connection, proxy, target.Host, target.Port, timeout.Token)
                    .ConfigureAwait(false);
            }

            return await ConnectAsync(address.Address, timeout.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw new TimeoutException($"no connection to {address.Address} within {options.ConnectTimeout.TotalSeconds} s");
        }
    }

    private async Task<Stream> ConnectAsync(EndPoint place, CancellationToken cancellation)
    {
        Socket socket = place is UnixDomainSocketEndPoint
            ? new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified)
            : new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(place, cancellation).ConfigureAwait(false);
            socket.WithKnownPeer();
            Interlocked.Increment(ref _connectionsMade);
            return new Connection(socket, this);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>A connection that updates the counter of open connections of its endpoint.</summary>
    private sealed class Connection : NetworkStream
    {
        private Endpoint? _endpoint;

        public Connection(Socket socket, Endpoint endpoint)
            : base(socket, ownsSocket: true)
        {
            _endpoint = endpoint;
            Interlocked.Increment(ref endpoint._connections);
        }

        protected override void Dispose(bool disposing)
        {
            if (Interlocked.Exchange(ref _endpoint, null) is { } endpoint)
            {
                Interlocked.Decrement(ref endpoint._connections);
            }

            base.Dispose(disposing);
        }
    }
}
