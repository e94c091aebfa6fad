using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Quorate.Protocol.Transport.Tls;
using Quorate.Replication.Running;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Tests.Security;

/// <summary>
/// A single-member server on its own loopback address. The client and peer ports use TLS unless the flags say otherwise.
/// </summary>
internal sealed class RunningServer : IAsyncDisposable
{
    private readonly EtcdServer _server;

    private RunningServer(EtcdServer server, Place place, RecordedLog log)
    {
        _server = server;
        At = place;
        Log = log;
    }

    public Member Member => _server.Member;

    public Task NotifyBeforeStopAsync() => _server.Api.NotifyBeforeStopAsync();

    public Place At { get; }

    public RecordedLog Log { get; }

    /// <param name="flags">Flags in addition to those for the member's name, data directory and URLs.</param>
    public static async Task<RunningServer> StartAsync(string directory, Place place, params string[] flags)
    {
        var log = new RecordedLog();
        string client = $"https://{place.Address}:{place.ClientPort}", peer = $"https://{place.Address}:{place.PeerPort}";
        string[] given =
        [
            "--name=m", $"--data-dir={Path.Combine(directory, "data")}", $"--listen-client-urls={client}",
            $"--advertise-client-urls={client}",
            $"--listen-peer-urls={peer}", $"--initial-advertise-peer-urls={peer}", "--unsafe-no-fsync", .. flags,
        ];
        var options = EtcdOptions.FromCommandLine(given, new Dictionary<string, string>());
        return new RunningServer(await new EtcdServerStarter(options, log.Log).RunAsync(TestContext.Current.CancellationToken),
            place, log);
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    /// <summary>Waits until the member's verdict has a concern of a kind that contains a text.</summary>
    public async Task<Concern> ConcernAsync(ConcernKind kind, string text)
    {
        Concern? found = null;
        await Eventually.HoldsAsync(() => (found = Member.Verdict.Concerns.FirstOrDefault(each =>
            each.Kind == kind && each.Text.Contains(text, StringComparison.Ordinal))) is not null,
            () => string.Join('\n', Member.Verdict.Concerns));
        return found!;
    }

    /// <summary>
    /// Requests /version over TLS, and throws if the server rejects the connection. The request is needed because a TLS 1.3
    /// client learns of a rejection only when it first reads.
    /// </summary>
    public async Task<(SslProtocols Protocol, TlsCipherSuite Suite, X509Certificate2 Certificate)> ConnectAsync(int port,
        X509Certificate2? certificate = null,
        SslProtocols protocol = SslProtocols.None, params X509Certificate2[] following)
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        using var socket = new TcpClient(new IPEndPoint(At.Address, 0));
        await socket.ConnectAsync(At.Address, port, cancellation);
        await using var stream = new SslStream(socket.GetStream());
        await stream.AuthenticateAsClientAsync(
            new SslClientAuthenticationOptions
            {
                TargetHost = At.Address.ToString(),
                EnabledSslProtocols = protocol,
                ClientCertificateContext = certificate is null
                    ? null : SslStreamCertificateContext.Create(certificate, [.. following], offline: true),
                RemoteCertificateValidationCallback = (_, _, _, _) => true,
            },
            cancellation);
        await stream.WriteAsync("GET /version HTTP/1.1\r\nHost: x\r\n\r\n"u8.ToArray(), cancellation);
        var answer = new byte[12];
        await stream.ReadExactlyAsync(answer, cancellation);
        Assert.Equal("HTTP/1.1 200", Encoding.ASCII.GetString(answer));
        return (stream.SslProtocol, stream.NegotiatedCipherSuite, (X509Certificate2)stream.RemoteCertificate!);
    }

    /// <summary>Asserts that the server rejects the connection, tells the client, and logs the reason.</summary>
    /// <param name="alert">The alert that the client receives; null if the server closes after the handshake without one.</param>
    public async Task AssertRejectsAsync(int port, string? alert, string reason, X509Certificate2? certificate = null,
        params X509Certificate2[] following)
    {
        IOException error = await Assert.ThrowsAsync<IOException>(
            () => ConnectAsync(port, certificate, SslProtocols.Tls13, following));
        Assert.Equal(alert is null ? null : $"remote error: tls: {alert}", TlsAlert.Of(error));
        await Log.LineAsync($"rejected connection on {(port == At.PeerPort ? "peer" : "client")} endpoint", reason);
    }
}
