using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Hosting;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Http.Hosting;
using Quorate.Http.Listening;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport;
using Quorate.Replication;
using Quorate.Replication.Running;
using Quorate.Replication.Start;
using Quorate.Server.Api;
using Quorate.Server.Api.Calls;
using Quorate.Server.Peers;

namespace Quorate.Client.Tests;

/// <summary>A cluster with one member. It listens on a <see cref="LocalSocket"/>.</summary>
public sealed class TestMember : IAsyncDisposable
{
    private readonly string _directory;
    private readonly WebApplication _application;
    private readonly Member _member;

    private TestMember(string directory, WebApplication application, Member member)
    {
        _directory = directory;
        _application = application;
        _member = member;
    }

    public string Endpoint { get; private init; } = "";

    public long WatcherCount => _member.Watches.WatcherCount;

    public long WatchStreamCount => _member.Watches.StreamCount;

    public EtcdClient Connect() => Patient.Client(Endpoint);

    public static async Task<TestMember> StartAsync()
    {
        string directory = Directory.CreateTempSubdirectory("quorate-client-").FullName;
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
        };
        var transport = new PeerTransport(new SocketsHttpHandler(), TimeProvider.System);
        Member member = await new MemberStart(options, transport).RunAsync(CancellationToken.None);
        await member.Ready.WaitAsync(TimeSpan.FromSeconds(60));
        options.Metrics.Attach(member);
        var api = new EtcdApi(new ServiceContext(member, new ApiOptions()), options.Metrics);
        using var sockets = new BoundSockets(reusesPort: false);
        string url = LocalSocket.Format(LocalSocket.In(directory));
        sockets.Bind([EtcdUrl.Parse(url)]);
        url = sockets.DequeueChosenPorts() is [var chosen] ? chosen.Bound : url;
        var noTls = new TlsAcceptor(new() { CertFile = "", KeyFile = "" }, TlsPort.Client, checksAddress: false, EtcdLog.Default);
        WebApplication application = await new HttpListeners(sockets, Supervisor.Default, EtcdLog.Default).StartAsync(
            [EtcdUrl.Parse(url)], ListenerKind.Client, noTls, built => api.Map(built), api.AddTo, api.TakeHttp2);
        return new TestMember(directory, application, member) { Endpoint = url };
    }

    public async ValueTask DisposeAsync()
    {
        await ((IHost)_application).StopAsync(new CancellationToken(canceled: true))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _application.DisposeAsync();
        await _member.StopAsync();
        Directory.Delete(_directory, recursive: true);
    }
}
