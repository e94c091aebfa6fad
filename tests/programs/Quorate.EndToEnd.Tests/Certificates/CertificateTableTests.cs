using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>
/// Presents valid and invalid TLS certificates to the server, the tools, the gRPC proxy and the client library. The tests run
/// against Go etcd if it is installed, to confirm that it accepts and rejects the same certificates.
/// </summary>
public sealed class CertificateTableTests : IDisposable
{
    private const string NoAlert = "closed without an alert";

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-certificates-").FullName;
    private readonly Host _host = Host.Loopback();
    private readonly TcpListener _issuer;
    private readonly CertificateKinds _kinds;

    public CertificateTableTests()
    {
        _issuer = new TcpListener(Address, 0);
        _issuer.Start();
        _kinds = new CertificateKinds(Address, $"http://{_issuer.LocalEndpoint}/between.crt");
        File.WriteAllText(AuthorityFile, _kinds.Authorities);
        foreach (CertificateKind kind in (CertificateKind[])[_kinds.All[0], Kind("of a stranger")])
        {
            File.WriteAllText(CertFile(kind), kind.Chain);
            File.WriteAllText(KeyFile(kind), kind.Key);
        }
    }

    private IPAddress Address => IPAddress.Parse(_host.Address);

    private string AuthorityFile => Path.Combine(_directory, "authorities.crt");

    public void Dispose()
    {
        _issuer.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData("")]
    [GoReleases(From = "3.5")]
    public Task Etcdctl_accepts_only_valid_server_certificates(string release)
    {
        string program = release.Length == 0 ? Programs.Etcdctl : GoEtcd.Of(release).Etcdctl;
        return CompareAsync(async probes =>
        {
            foreach (TlsProbe probe in probes)
            {
                await using RunningProgram running = RunningProgram.Start(program,
                    [$"--endpoints={probe.Url}", $"--cacert={AuthorityFile}", "--command-timeout=60s", "--dial-timeout=60s",
                        "get", "k"]);
                await probe.IsAcceptedAsync();
            }
        });
    }

    [Fact]
    public Task Etcdutl_accepts_only_valid_server_certificates() => CompareAsync(async probes =>
    {
        foreach (TlsProbe probe in probes)
        {
            await using RunningProgram running = RunningProgram.Start(Programs.Etcdutl,
                ["backup", "run", "--to", Path.Combine(_directory, $"backup{probe.Address.Port}"), $"--endpoints={probe.Url}",
                    $"--cacert={AuthorityFile}"]);
            await probe.IsAcceptedAsync();
        }
    });

    [Fact]
    public Task The_client_library_accepts_only_valid_server_certificates() => CompareAsync(async probes =>
    {
        foreach (TlsProbe probe in probes)
        {
            await using var client = new EtcdClient(new EtcdClientOptions
            {
                Endpoints = [probe.Url],
                Tls = EtcdTls.FromFiles(AuthorityFile),
                ConnectTimeout = TimeSpan.FromSeconds(60),
            });
            Task asking = client.GetAsync("k");
            await probe.IsAcceptedAsync();
            await client.DisposeAsync();
            await asking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    });

    [Fact]
    public Task The_gRPC_proxy_accepts_only_valid_server_certificates() => CompareAsync(async probes =>
    {
        await using RunningProgram proxy = RunningProgram.Start(Programs.Etcd,
            ["grpc-proxy", "start", $"--listen-addr={_host.Address}:2379", $"--cacert={AuthorityFile}",
                $"--endpoints={string.Join(',', probes.Select(probe => probe.Url))}"]);
        Task all = Task.WhenAll(probes.Select(probe => probe.IsAcceptedAsync()));
        while (!all.IsCompleted)
        {
            await using var client = new EtcdClient(new EtcdClientOptions
            {
                Endpoints = [_host.ClientUrl],
                CallTimeout = TimeSpan.FromSeconds(2),
            });
            Task asking = client.GetAsync("k");
            await Task.WhenAny(all, asking);
            await client.DisposeAsync();
            await asking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await all;
    }, refusals: 3);

    [Theory]
    [InlineData("")]
    [GoReleases(From = "3.5")]
    public Task A_member_accepts_only_valid_certificates_from_the_peers_that_it_dials(
        string release) => CompareAsync(async probes =>
    {
        // The peer dial timeout derives from the election timeout. Raise the election timeout so that a slow TLS handshake is not
        // mistaken for a rejected certificate.
        await using RunningProgram member = StartMember(release,
            string.Join(',', probes.Select((probe, number) => $"m{number}={probe.Url}")
                .Prepend($"one=https://{_host.Address}:2380")),
            "--heartbeat-interval=5000", "--election-timeout=50000");
        await Task.WhenAll(probes.Select(probe => probe.IsAcceptedAsync()));
    }, refusals: 3);

    [Theory]
    [InlineData("")]
    [GoReleases(From = "3.5")]
    public async Task A_member_accepts_only_valid_client_certificates_on_its_client_and_peer_ports(string release)
    {
        await using RunningProgram member = StartMember(release, $"one=https://{_host.Address}:2380");
        await Eventually.HoldsAsync(() => Task.FromResult(member.Output.Contains("ready to serve client requests",
            StringComparison.Ordinal)),
            () => member.Output);
        List<string> wrong = [];
        foreach (CertificateKind kind in _kinds.All)
        {
            foreach (int port in (int[])[2379, 2380])
            {
                string? refusal = await GetRefusalAsync(port, kind);
                if (refusal is null != (port == 2379 ? kind.AsClient : kind.AsPeer) || (refusal == NoAlert && !kind.AsClient))
                {
                    wrong.Add($"{kind.Name} at port {port}: {refusal ?? "accepted"}");
                }
            }
        }

        Assert.True(wrong.Count == 0, string.Join('\n', wrong));
        foreach (SslProtocols protocol in (SslProtocols[])[SslProtocols.Tls12, SslProtocols.Tls13])
        {
            Assert.Null(await GetRefusalAsync(2379, Kind("intermediate"), protocol));
            foreach ((string name, string alert) in ((string, string)[])[("of a stranger", "unknown certificate authority"),
                ("expired", "expired certificate"), ("for servers", "bad certificate")])
            {
                Assert.Equal($"remote error: tls: {alert}", await GetRefusalAsync(2379, Kind(name), protocol));
            }
        }

        Assert.False(_issuer.Pending(), "somebody asked for the certificate of an authority");
    }

    /// <summary>A resumed session would lack the client's intermediates. Both ports have the same server certificate.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(2379, "--client-cert-auth=false", "--trusted-ca-file=")]
    [InlineData(2380, "--peer-client-cert-auth=false", "--peer-trusted-ca-file=")]
    public async Task Only_a_port_that_demands_no_certificate_resumes_sessions(int openPort, params string[] flags)
    {
        await using RunningProgram member = StartMember("", $"one=https://{_host.Address}:2380", flags);
        await member.PrintedAsync("ready to serve client requests");
        foreach ((int port, int minor) in ((int, int)[])[(2379, 2), (2380, 2), (2379, 3), (2380, 3)])
        {
            string connect = $@"printf 'GET /version HTTP/1.0\r\n\r\n' | openssl s_client -ign_eof -tls1_{minor} "
                + $"-bind {_host.Address}:0 -connect {_host.Address}:{port} -cert \"$1\" -key \"$2\"";
            string script = $"{connect} -sess_out \"$0\"; [ ! -s \"$0\" ] || {connect} -sess_in \"$0\"; true";

            string output = await Command.OutputAsync("sh",
                ["-c", script, Path.Combine(_directory, $"{port}-{minor}"), CertFile(_kinds.All[0]), KeyFile(_kinds.All[0])]);

            Assert.Contains("etcdserver", output);
            Assert.Equal((port, port == openPort), (port, output.Contains("Reused, TLS", StringComparison.Ordinal)));
        }
    }

    /// <summary>The CA names of all seeds must fit into one handshake message, which limits a run to about 2,000.</summary>
    [Fact]
    [Interop]
    public async Task A_member_accepts_the_same_random_chains_as_Go_etcd()
    {
        int first = int.TryParse(Environment.GetEnvironmentVariable("QUORATE_FIRST_SEED"), out int seed) ? seed : 0;
        int count = int.TryParse(Environment.GetEnvironmentVariable("QUORATE_CHAINS"), out int wanted) ? wanted
            : TestSize.Of(usual: 80, full: 240);
        RandomChain[] chains = [.. Enumerable.Range(first, count).Select(each => new RandomChain(each))];
        CertificateKind[] kinds = [.. chains.Select(chain => new CertificateKind("random", false, false, chain.Sent))];
        await File.AppendAllLinesAsync(AuthorityFile, ["", .. chains.SelectMany(chain => chain.Trusted).Select(ca => ca.Pem)]);

        string go = await AskAsync($"{GoEtcd.Newest.Version}"), ours = await AskAsync("");

        Assert.Equal("", string.Join(' ', Enumerable.Range(first, count).Where((_, index) => go[index] != ours[index])));
        Assert.InRange(go.Count(verdict => verdict == '+'), count / 4, count * 3 / 4);

        async Task<string> AskAsync(string release)
        {
            await using RunningProgram member = StartMember(release, $"one=https://{_host.Address}:2380");
            await member.PrintedAsync("ready to serve client requests");
            var verdicts = new StringBuilder();
            foreach (CertificateKind kind in kinds)
            {
                string? refusal = await GetRefusalAsync(2379, kind);

                // Go ends a verified handshake if it has found more paths than fit into its session ticket, as for seed 751.
                bool isOverflow = release.Length > 0 && refusal is NoAlert or "remote error: tls: internal error";
                verdicts.Append(refusal is null || isOverflow ? '+' : '-');
            }

            return verdicts.ToString();
        }
    }

    /// <summary>
    /// In TLS 1.3, a client learns only after the handshake that its certificate was rejected, so the rejection is easily
    /// mistaken for a lost connection.
    /// </summary>
    [Fact]
    [Interop]
    public async Task A_member_whose_certificate_is_rejected_by_a_peer_logs_the_rejection()
    {
        string cluster = $"one=https://{_host.Address}:2380", second = $"https://{_host.Address}:3380",
            client = $"https://{_host.Address}:3379";
        await using RunningProgram strict = StartMember($"{GoEtcd.Newest.Version}", cluster);
        CertificateKind foreign = Kind("of a stranger");
        await using RunningProgram member = RunningProgram.Start(Programs.Etcd,
        [
            "--name=two", $"--data-dir={Path.Combine(_directory, "two")}", $"--listen-client-urls={client}",
                $"--advertise-client-urls={client}",
            $"--listen-peer-urls={second}", $"--initial-advertise-peer-urls={second}",
                $"--initial-cluster={cluster},two={second}",
            $"--cert-file={CertFile(foreign)}", $"--key-file={KeyFile(foreign)}", $"--peer-cert-file={CertFile(foreign)}",
            $"--peer-key-file={KeyFile(foreign)}", $"--peer-trusted-ca-file={AuthorityFile}",
        ]);
        await Eventually.HoldsAsync(() => Task.FromResult(member.Output.Contains("a peer rejected the certificate of this member",
            StringComparison.Ordinal)
            && member.Output.Contains("\"error\":\"remote error: tls: ", StringComparison.Ordinal)), () => member.Output);
    }

    /// <summary>
    /// Starts a TLS server for each test certificate, and checks that the program under test accepts exactly those that are valid
    /// server certificates.
    /// </summary>
    private async Task CompareAsync(Func<IReadOnlyList<TlsProbe>, Task> ask, int refusals = 1)
    {
        TlsProbe[] probes = [.. _kinds.All.Select(kind => new TlsProbe(Address, kind, refusals))];
        try
        {
            // A member with all of them as peers would run into timeouts, which look like refusals.
            foreach (TlsProbe[] batch in probes.Chunk(16))
            {
                await ask(batch);
            }

            List<string> wrong = [];
            foreach ((CertificateKind kind, TlsProbe probe) in _kinds.All.Zip(probes))
            {
                if (await probe.IsAcceptedAsync() != kind.AsServer)
                {
                    wrong.Add(kind.Name);
                }
            }

            Assert.True(wrong.Count == 0, string.Join('\n', wrong));
            Assert.False(_issuer.Pending(), "somebody asked for the certificate of an authority");
        }
        finally
        {
            foreach (TlsProbe probe in probes)
            {
                await probe.DisposeAsync();
            }
        }
    }

    private RunningProgram StartMember(string release, string cluster, params string[] flags)
    {
        CertificateKind own = _kinds.All[0];
        string client = $"https://{_host.Address}:2379", peer = $"https://{_host.Address}:2380";
        return RunningProgram.Start(release.Length == 0 ? Programs.Etcd : GoEtcd.Of(release).Etcd,
        [
            "--name=one", $"--data-dir={Path.Combine(_directory, Path.GetRandomFileName())}", $"--listen-client-urls={client}",
            $"--advertise-client-urls={client}", $"--listen-peer-urls={peer}", $"--initial-advertise-peer-urls={peer}",
            $"--initial-cluster={cluster}", $"--cert-file={CertFile(own)}", $"--key-file={KeyFile(own)}",
            $"--trusted-ca-file={AuthorityFile}", "--client-cert-auth", $"--peer-cert-file={CertFile(own)}",
            $"--peer-key-file={KeyFile(own)}", $"--peer-trusted-ca-file={AuthorityFile}", "--peer-client-cert-auth", .. flags,
        ]);
    }

    private CertificateKind Kind(string name) => _kinds.All.Single(kind => kind.Name == name);

    /// <summary>Returns the alert with which the member refuses a certificate; null if it responds to a request.</summary>
    private async Task<string?> GetRefusalAsync(int port, CertificateKind kind, SslProtocols protocol = SslProtocols.Tls13)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        socket.Bind(new IPEndPoint(Address, 0));
        await socket.ConnectAsync(Address, port);
        try
        {
            await using var stream = new SslStream(new NetworkStream(socket));
            await stream.AuthenticateAsClientAsync(new SslClientAuthenticationOptions
            {
                TargetHost = _host.Address,
                ClientCertificateContext = kind.Context,
                EncryptionPolicy = CertificateKind.AnyStrength,
                EnabledSslProtocols = protocol,
                RemoteCertificateValidationCallback = (_, _, _, _) => true,
            });

            // The write fails if the member has already closed the connection. Its alert can still be read.
            await stream.WriteAsync(Encoding.ASCII.GetBytes($"GET /version HTTP/1.1\r\nHost: {_host.Address}\r\n\r\n")).AsTask()
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return await stream.ReadAsync(new byte[1]) == 1 ? null : NoAlert;
        }
        catch (Exception error) when (error is IOException or AuthenticationException)
        {
            return TlsAlert.Of(error) ?? NoAlert;
        }
    }

    private string CertFile(CertificateKind kind) => Path.Combine(_directory, $"{kind.Name}.crt");

    private string KeyFile(CertificateKind kind) => Path.Combine(_directory, $"{kind.Name}.key");
}
