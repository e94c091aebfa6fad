using System.Net.Sockets;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;
using Quorate.Protocol;
using Quorate.Server.Api;
using Quorate.Server.Operations;
using Quorate.Server.Peers;
using Quorate.Server.Replication;
using LogLevel = Quorate.Server.Logging.LogLevel;
using RunningMember = Quorate.Server.Replication.Member;

namespace Quorate.Server.Tests.Api;

/// <summary>A single-member cluster that serves its API on Unix sockets in a temporary directory, so it needs no port.</summary>
public sealed class TestServer : IAsyncDisposable
{
    private readonly string _directory;
    private readonly WebApplication _application;
    private readonly RunningMember _member;
    private readonly Dictionary<string, ListenOptions> _listeners;
    private readonly SocketsHttpHandler _http1;
    private readonly SocketsHttpHandler _http2;

    private TestServer(string directory, WebApplication application, RunningMember member,
        Dictionary<string, ListenOptions> listeners)
    {
        _listeners = listeners;
        _directory = directory;
        _application = application;
        _member = member;
        _http2 = Handler("h2");
        Channel = ChannelWith(_http2, isOwner: false);
        _http1 = Handler("h1");
        Http = new HttpClient(_http1) { BaseAddress = new Uri("http://localhost"), Timeout = TimeSpan.FromSeconds(60) };
        Keys = new KV.KVClient(Channel);
    }

    public GrpcChannel Channel { get; }

    /// <summary>An HTTP/1.1 client.</summary>
    public HttpClient Http { get; }

    /// <summary>The HTTP/1.1 handler, for opening WebSockets.</summary>
    public HttpMessageInvoker Http1 => new(_http1, disposeHandler: false);

    /// <summary>An HTTP/2 client for raw requests without the gRPC library.</summary>
    public HttpClient Http2 => new(_http2, disposeHandler: false)
    {
        BaseAddress = new Uri("http://localhost"),
        DefaultRequestVersion = new Version(2, 0),
        DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
    };

    public KV.KVClient Keys { get; }

    public ServiceContext Context { get; private set; } = null!;

    public IMember Member => _member;

    public MemberMetrics Metrics => _member.Options.Metrics;

    public List<(LogLevel Level, string Message, IReadOnlyList<(string Key, object? Value)> Fields)> Lines
    {
        get;
        private set;
    } = [];

    public static async Task<TestServer> StartAsync(Func<MemberOptions, MemberOptions>? adjust = null, ApiOptions? api = null,
        bool isExtensive = false)
    {
        string directory = Directory.CreateTempSubdirectory("quorate-api-").FullName;
        List<(LogLevel, string, IReadOnlyList<(string, object?)>)> lines = [];
        var options = new MemberOptions
        {
            Name = "one",
            DataDirectory = Path.Combine(directory, "data"),
            PeerUrls = ["http://127.0.0.1:1"],
            ClientUrls = ["http://127.0.0.1:2"],
            InitialCluster = [("one", ["http://127.0.0.1:1"])],
            InitialMapSize = 1 << 28,
            UnsafeNoSync = true,
            BcryptCost = 4,
            Metrics = new MemberMetrics(isExtensive),
            Log = (level, message, fields) =>
            {
                lock (lines)
                {
                    lines.Add((level, message, fields));
                }
            },
        };
        options = adjust?.Invoke(options) ?? options;
        RunningMember member = await RunningMember.StartAsync(options,
            new PeerTransport(new SocketsHttpHandler(), TimeProvider.System), CancellationToken.None);
        await member.Ready.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.True(SpinWait.SpinUntil(() => member.Cluster.Version is not null, TimeSpan.FromSeconds(60)));
        options.Metrics.Attach(member);
        var context = new ServiceContext(member, api ?? new ApiOptions());
        var services = new EtcdApi(context, options.Metrics);
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        Dictionary<string, ListenOptions> listeners = [];
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.Limits.MaxRequestBodySize = null;
            kestrel.Listen(LocalSocket.In(directory, "h1"),
                endpoint => (listeners["h1"] = endpoint).Protocols = HttpProtocols.Http1);
            kestrel.Listen(LocalSocket.In(directory, "h2"), endpoint =>
            {
                listeners["h2"] = endpoint;
                endpoint.Protocols = HttpProtocols.Http2;
                services.TakeHttp2(endpoint);
            });
        });
        services.AddTo(builder.Services);
        WebApplication application = builder.Build();
        services.Map(application);
        await application.StartAsync();
        var server = new TestServer(directory, application, member, listeners);
        server.Lines = lines;
        server.Context = context;
        return server;
    }

    public async ValueTask DisposeAsync()
    {
        Channel.Dispose();
        Http.Dispose();
        _http2.Dispose();
        using var now = new CancellationTokenSource();
        await now.CancelAsync();
        await ((Microsoft.Extensions.Hosting.IHost)_application).StopAsync(now.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _application.DisposeAsync();
        await _member.StopAsync();
        Directory.Delete(_directory, recursive: true);
    }

    /// <summary>Stops the member, and leaves its listeners open.</summary>
    public Task StopMemberAsync() => _member.StopAsync();

    /// <summary>Opens a gRPC channel with its own connection.</summary>
    public GrpcChannel OpenChannel() => ChannelWith(Handler("h2"), isOwner: true);

    /// <summary>Opens a raw connection to the socket "h1" (HTTP/1.1) or "h2" (HTTP/2).</summary>
    public Stream Connect(string socket)
    {
        Socket connection = LocalSocket.For(_listeners[socket].EndPoint);
        connection.Connect(_listeners[socket].EndPoint);
        return new NetworkStream(connection, ownsSocket: true);
    }

    private static GrpcChannel ChannelWith(HttpMessageHandler handler, bool isOwner) =>
        GrpcChannel.ForAddress("http://localhost", new GrpcChannelOptions
        {
            HttpHandler = handler,
            DisposeHttpClient = isOwner,
            MaxReceiveMessageSize = null,
            MaxSendMessageSize = null,
        });

    private SocketsHttpHandler Handler(string socket) => new()
    {
        EnableMultipleHttp2Connections = true,
        ConnectCallback = async (_, cancellation) =>
        {
            Socket connection = LocalSocket.For(_listeners[socket].EndPoint);
            await connection.ConnectAsync(_listeners[socket].EndPoint, cancellation);
            return new NetworkStream(connection, ownsSocket: true);
        },
    };
}
