using System.Net;
using System.Net.Sockets;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Http.Hosting;
using Quorate.Http.Listening;
using Quorate.Http.Tls;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Replication;
using Quorate.Replication.Running;
using Quorate.Replication.Start;
using Quorate.Server.Api;
using Quorate.Server.Api.Calls;
using Quorate.Server.Peers;
using Member = Quorate.Replication.Running.Member;
using RunningMember = Quorate.Replication.Running.Member;

namespace Quorate.Server.Tests.Api;

/// <summary>A single-member cluster that serves its API with the product's listener, on a <see cref="LocalSocket"/>.</summary>
internal sealed class TestServer : IAsyncDisposable
{
    private readonly string _directory;
    private readonly WebApplication _application;
    private readonly RunningMember _member;
    private readonly EndPoint _place;
    private readonly SocketsHttpHandler _http1;
    private readonly SocketsHttpHandler _http2;

    private TestServer(string directory, WebApplication application, RunningMember member, EndPoint place)
    {
        _place = place;
        _directory = directory;
        _application = application;
        _member = member;
        _http2 = Handler();
        Channel = ChannelWith(_http2, isOwner: false);
        _http1 = Handler();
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

    public Member Member => _member;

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
        RunningMember member = await new MemberStart(options, new PeerTransport(new SocketsHttpHandler(), TimeProvider.System))
            .RunAsync(CancellationToken.None);
        await member.Ready.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.True(SpinWait.SpinUntil(() => member.Cluster.Version is not null, TimeSpan.FromSeconds(60)));
        options.Metrics.Attach(member);
        var context = new ServiceContext(member, api ?? new ApiOptions());
        var services = new EtcdApi(context, options.Metrics);
        using var sockets = new BoundSockets(reusesPort: false);
        string url = LocalSocket.Format(LocalSocket.In(directory));
        sockets.Bind([EtcdUrl.Parse(url)]);
        url = sockets.DequeueChosenPorts() is [var chosen] ? chosen.Bound : url;
        var noTls = new TlsAcceptor(new() { CertFile = "", KeyFile = "" }, TlsPort.Client, checksAddress: false, EtcdLog.Default);
        WebApplication application = await new HttpListeners(sockets, Supervisor.Default, EtcdLog.Default).StartAsync(
            [EtcdUrl.Parse(url)], ListenerKind.Client, noTls, built => services.Map(built), services.AddTo, services.TakeHttp2);
        var server = new TestServer(directory, application, member, LocalSocket.Parse(url));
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
    public GrpcChannel OpenChannel() => ChannelWith(Handler(), isOwner: true);

    /// <summary>Opens a raw connection. Its first bytes select HTTP/1.1 or HTTP/2.</summary>
    public Stream Connect()
    {
        Socket connection = LocalSocket.For(_place);
        connection.Connect(_place);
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

    private SocketsHttpHandler Handler() => new()
    {
        ConnectCallback = async (_, cancellation) =>
        {
            Socket connection = LocalSocket.For(_place);
            await connection.ConnectAsync(_place, cancellation);
            return new NetworkStream(connection, ownsSocket: true);
        },
    };
}
