using System.Net.Security;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Hosting;
using Quorate.Http.Http2;
using Quorate.Http.Listening;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tests;

/// <summary>An HTTP/2 connection leaves Kestrel's care, and still gets pinged, drained and closed.</summary>
public sealed class DetachedConnectionTests : IAsyncDisposable
{
    private readonly CancellationTokenSource _timeout = new(TimeSpan.FromMinutes(1));
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory();
    private readonly BoundSockets _sockets = new(reusesPort: false);
    private readonly TcpClient _client = new();
    private WebApplication _application = null!;
    private Stream _stream = null!;

    private delegate nint Control(SafeHandle connection, int command, nint number, nint pointer);

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _application.DisposeAsync();
        _sockets.Dispose();
        _timeout.Dispose();
        _directory.Delete(recursive: true);
    }

    [Theory]
    [InlineData("http", true)]
    [InlineData("http", false)]
    [InlineData("https", true)]
    [InlineData("https", false)]
    public async Task A_stopping_server_waits_until_the_client_leaves_or_its_time_is_up(string scheme, bool leaves)
    {
        ConnectionLimit limit = (await ConnectAsync(scheme, new Http2Limits())).Features.Get<ConnectionLimit>()!;
        using var cut = new CancellationTokenSource();

        Task stopping = _application.StopAsync(cut.Token);
        await SkipToAsync(FrameType.GoAway);
        await _stream.WriteAsync(Calls.Frame(FrameType.Ping, 0, 0, new byte[8]), _timeout.Token);
        await SkipToAsync(FrameType.Ping);
        Assert.Equal((false, 1), (stopping.IsCompleted, limit.Open));

        await (leaves ? _stream.DisposeAsync().AsTask() : cut.CancelAsync());
        await stopping.WaitAsync(_timeout.Token);
        await Eventually.HoldsAsync(() => limit.Open == 0);
    }

    [Fact]
    public async Task A_silent_client_is_pinged_and_then_disconnected()
    {
        TimeSpan brief = TimeSpan.FromMilliseconds(1);
        await ConnectAsync("http", new Http2Limits { KeepAliveInterval = brief, KeepAliveTimeout = brief });

        await SkipToAsync(FrameType.Ping);
        await Assert.ThrowsAnyAsync<IOException>(() => SkipToAsync(FrameType.Data));
    }

    [Fact]
    [LinuxOnly]
    public async Task OpenSSL_keeps_no_buffers_for_an_idle_connection()
    {
        const int Mode = 33, ReleaseBuffers = 0x10;
        SslStream tls = (await ConnectAsync("https", new Http2Limits())).Features.Get<ISslStreamFeature>()!.SslStream;

        Control control = Marshal.GetDelegateForFunctionPointer<Control>(OpenSsl.Function("SSL_ctrl"));
        Assert.Equal(ReleaseBuffers, control(OpenSslConnection.Of(tls)!, Mode, 0, 0) & ReleaseBuffers);
    }

    /// <summary>Returns the server's side of a connection, once Kestrel has finished with it.</summary>
    private async Task<ConnectionContext> ConnectAsync(string scheme, Http2Limits limits)
    {
        var log = new EtcdLog(LogLevel.Error, (_, _, _) => { });
        _sockets.Bind([EtcdUrl.Parse($"{scheme}://127.0.0.1:0")]);
        string url = _sockets.DequeueChosenPorts().Single().Bound;
        (string certificate, string key) = SelfSignedCertificate.Ensure(_directory.FullName, ["127.0.0.1"], 1, log);
        var gate = new TlsAcceptor(new() { CertFile = certificate, KeyFile = key }, TlsPort.Client, checksAddress: false, log);
        var server = new Http2Server(_ => Task.CompletedTask, _ => null, limits, new AccountFinder(new Accounts()));
        var detached = new TaskCompletionSource<ConnectionContext>(TaskCreationOptions.RunContinuationsAsynchronously);
        _application = await new HttpListeners(_sockets, Supervisor.Default, log).StartAsync([EtcdUrl.Parse(url)],
            ListenerKind.Client, gate, _ => { }, takeHttp2: endpoint => endpoint.Use(_ => connection =>
            {
                connection.Features.Get<IConnectionCompleteFeature>()!
                    .OnCompleted(_ => Task.FromResult(detached.TrySetResult(connection)), this);
                return server.RunAsync(connection);
            }));

        await _client.ConnectAsync("127.0.0.1", new Uri(url).Port, _timeout.Token);
        _stream = _client.GetStream();
        if (scheme == "https")
        {
            var tls = new SslStream(_stream, leaveInnerStreamOpen: false, (_, sent, _, _) => sent is not null);
            await tls.AuthenticateAsClientAsync("127.0.0.1");
            _stream = tls;
        }

        byte[] preface = [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Calls.Frame(FrameType.Settings, 0, 0)];
        await _stream.WriteAsync(preface, _timeout.Token);
        return await detached.Task.WaitAsync(_timeout.Token);
    }

    private async Task SkipToAsync(FrameType type)
    {
        byte[] head = new byte[Http2Frame.HeaderLength];
        do
        {
            await _stream.ReadExactlyAsync(head, _timeout.Token);
            await _stream.ReadExactlyAsync(new byte[head[2]], _timeout.Token);
        }
        while ((FrameType)head[3] != type);
    }
}
