using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>
/// Starts Quorate and Go etcd with the combinations of a port's TLS flags: does the member start, do two such peers connect, and
/// who gets in? QUORATE_FULL_SIZE=1 tries all of them.
/// </summary>
[Interop]
public sealed class TlsFlagTableTests : IDisposable
{
    private const string Stops = "does not start";
    private const string Connected = "peers connect";

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-flags-").FullName;
    private readonly IPAddress _address = IPAddress.Parse(Host.Loopback().Address);
    private readonly TestAuthority _authority;
    private readonly (string Name, X509Certificate2? Certificate)[] _callers;

    public TlsFlagTableTests()
    {
        _authority = new TestAuthority(_directory);
        using var stranger = new TestAuthority(_directory, "other");

        // Members call from 127.0.0.1, and the probes from the members' address.
        X509Certificate2 revoked = _authority.Sign("revoked", _address, "localhost");
        _authority.Revoke(revoked);
        _callers =
        [
            ("anonymous", null), ("member", _authority.Sign("member", _address, "localhost")), ("revoked", revoked),
            ("unlisted", _authority.Sign("unlisted", _address)), ("stranger", stranger.Sign("stranger", _address, "localhost")),
        ];
    }

    [Flags]
    private enum Port
    {
        Auto = 1,
        Files = 2,
        Demand = 4,
        Ca = 8,
        Names = 16,
        Crl = 32,
        OutgoingFiles = 64,
    }

    public void Dispose()
    {
        _authority.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_port_behaves_as_in_etcd_except_for_the_listed_differences(bool isPeer)
    {
        Port[] slice =
        [
            Port.Auto | Port.Demand, Port.Auto | Port.Demand | Port.Ca | Port.Names | Port.Crl,
            Port.Auto | Port.Files | Port.Ca, Port.Auto | Port.Ca | Port.OutgoingFiles, Port.Files | Port.Demand,
        ];
        ConcurrentQueue<string> wrong = [];
        ITestOutputHelper output = TestContext.Current.TestOutputHelper!;
        bool isFull = TestSize.Of(usual: 0, full: 1) == 1;
        IEnumerable<Port> rows = isFull ? Enumerable.Range(0, 2 * (int)Port.OutgoingFiles).Select(each => (Port)each) : slice;
        await Parallel.ForEachAsync(rows, new ParallelOptions { MaxDegreeOfParallelism = 5 }, async (flags, _) =>
        {
            // Each row has eight ports of the test's own address.
            int port = 2379 + (8 * (int)flags);
            string expected = Like(flags, isPeer) is { } like ? await ObserveAsync(like, isPeer, port, isGo: true) : Stops;
            string ours = await ObserveAsync(flags, isPeer, port + 4, isGo: false);
            output.WriteLine($"{flags}: {ours}");
            if (ours != expected)
            {
                wrong.Enqueue($"{flags}: {ours}, instead of: {expected}");
            }
        });

        Assert.True(wrong.IsEmpty, string.Join('\n', wrong));
    }

    /// <summary>Returns the flags with which etcd does what Quorate is to do; null if a new member must not start.</summary>
    private static Port? Like(Port flags, bool isPeer)
    {
        bool HasAny(Port some) => (flags & some) != 0;

        bool isGenerated = HasAny(Port.Auto) && !HasAny(Port.Files);
        if (isGenerated && !HasAny(isPeer ? Port.OutgoingFiles : Port.Ca | Port.Names | Port.Crl))
        {
            return flags;
        }

        // A list would keep nobody out of a port that demands no certificates.
        if (HasAny(Port.Names | Port.Crl) && !HasAny(Port.Demand | Port.Ca))
        {
            return null;
        }

        // A port with a generated certificate keeps the checks that its callers can pass.
        if (isGenerated)
        {
            return HasAny(Port.Demand | Port.Ca) ? flags | Port.Files : flags;
        }

        // The port would accept the certificates of all public CAs.
        return HasAny(Port.Demand) && !HasAny(Port.Ca | Port.Names) ? null : flags;
    }

    private async Task<string> ObserveAsync(Port flags, bool isPeer, int port, bool isGo)
    {
        await using TlsFlagMember first = TlsFlagMember.Start(ArgumentsOf(flags, isPeer, port, number: 0), isGo);
        if (!await first.ListensAsync())
        {
            return Stops;
        }

        List<string> seen = [];
        if (isPeer)
        {
            await using TlsFlagMember second = TlsFlagMember.Start(ArgumentsOf(flags, isPeer, port, number: 1), isGo);
            await Eventually.HoldsAsync(() => Task.FromResult(first.IsReady || first.HasRejectedCertificate),
                () => $"{flags}: {first.Output}");
            seen.Add(first.IsReady ? Connected : "peers refuse each other");
        }
        else
        {
            await Eventually.HoldsAsync(() => Task.FromResult(first.IsReady), () => $"{flags}: {first.Output}");
        }

        foreach ((string name, X509Certificate2? certificate) in _callers)
        {
            seen.Add($"{name} {(await IsAdmittedAsync(isPeer ? port + 1 : port, certificate) ? "in" : "out")}");
        }

        return string.Join(", ", seen);
    }

    private string[] ArgumentsOf(Port flags, bool isPeer, int port, int number)
    {
        string PeerUrl(int of) => $"{(isPeer ? "https" : "http")}://{_address}:{port + 1 + (2 * of)}";

        string client = $"{(isPeer ? "http" : "https")}://{_address}:{port + (2 * number)}";
        string prefix = isPeer ? "--peer-" : "--";
        string list = isPeer ? "--peer-" : "--client-";
        (Port Flag, string Argument)[] all =
        [
            (Port.Auto, $"{prefix}auto-tls"),
            (Port.Files, $"{prefix}cert-file={_directory}/member.crt"),
            (Port.Files, $"{prefix}key-file={_directory}/member.key"),
            (Port.Demand, $"{prefix}client-cert-auth"),
            (Port.Ca, $"{prefix}trusted-ca-file={_authority.CaFile}"),
            (Port.Names, $"{list}cert-allowed-hostname=localhost"),
            (Port.Crl, $"{list}crl-file={_authority.CrlFile}"),
            (Port.OutgoingFiles, $"{prefix}client-cert-file={_directory}/member.crt"),
            (Port.OutgoingFiles, $"{prefix}client-key-file={_directory}/member.key"),
        ];
        return
        [
            $"--name=m{number}", $"--data-dir={Path.Combine(_directory, Path.GetRandomFileName())}", "--unsafe-no-fsync",
            $"--listen-client-urls={client}", $"--advertise-client-urls={client}", $"--listen-peer-urls={PeerUrl(number)}",
            $"--initial-advertise-peer-urls={PeerUrl(number)}", "--heartbeat-interval=20", "--election-timeout=200",
            $"--initial-cluster=m0={PeerUrl(0)}{(isPeer ? $",m1={PeerUrl(1)}" : "")}",
            .. all.Where(each => flags.HasFlag(each.Flag)).Select(each => each.Argument),
        ];
    }

    private async Task<bool> IsAdmittedAsync(int port, X509Certificate2? certificate)
    {
        using var socket = new TcpClient(new IPEndPoint(_address, 0)) { NoDelay = true };
        await socket.ConnectAsync(_address, port);
        await using var stream = new SslStream(socket.GetStream());
        try
        {
            await stream.AuthenticateAsClientAsync(new SslClientAuthenticationOptions
            {
                TargetHost = $"{_address}",
                AllowTlsResume = false,
                ClientCertificateContext =
                    certificate is null ? null : SslStreamCertificateContext.Create(certificate, [], offline: true),
                RemoteCertificateValidationCallback = (_, _, _, _) => true,
            });
            await stream.WriteAsync("GET /version HTTP/1.1\r\nHost: x\r\n\r\n"u8.ToArray());
            byte[] answer = new byte[4];
            await stream.ReadExactlyAsync(answer).AsTask().WaitAsync(TimeSpan.FromSeconds(60));
            return answer.AsSpan().SequenceEqual("HTTP"u8);
        }
        catch (Exception error) when (error is IOException or AuthenticationException)
        {
            return false;
        }
    }
}
