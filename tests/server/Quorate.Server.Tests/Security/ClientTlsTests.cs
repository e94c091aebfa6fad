using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Server.Tests.Security;

/// <summary>TLS on the client port, with certificate authorities that the test creates (spec 06 §10).</summary>
[LinuxOnly]
public sealed class ClientTlsTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-tls").FullName;
    private readonly TestAuthority _authority;
    private readonly TestAuthority _untrusted;
    private readonly TestAuthority _intermediate;
    private readonly Place _place = Place.Find();

    public ClientTlsTests()
    {
        _authority = new TestAuthority(_directory);
        _untrusted = new TestAuthority(_directory, "untrusted");
        _intermediate = new TestAuthority(_directory, "intermediate", _authority);
        _authority.Sign("server", _place.Address);
    }

    private string[] ServerFiles =>
    [
        $"--cert-file={PathOf("server.crt")}", $"--key-file={PathOf("server.key")}",
            $"--listen-peer-urls=http://{_place.Address}:{_place.PeerPort}",
        $"--initial-advertise-peer-urls=http://{_place.Address}:{_place.PeerPort}",
    ];

    public void Dispose()
    {
        _authority.Dispose();
        _untrusted.Dispose();
        _intermediate.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData("--tls-min-version=TLS1.3", SslProtocols.Tls13, SslProtocols.Tls12)]
    [InlineData("--tls-max-version=TLS1.2", SslProtocols.Tls12, SslProtocols.Tls13)]
    public async Task The_server_rejects_TLS_versions_below_tls_min_version_or_above_tls_max_version(
        string flag, SslProtocols allowed, SslProtocols refused)
    {
        await using RunningServer server = await StartAsync(flag);
        Assert.Equal(allowed, (await server.ConnectAsync(_place.ClientPort, protocol: allowed)).Protocol);
        Assert.Equal("remote error: tls: protocol version", TlsAlert.Of(
            await Assert.ThrowsAsync<AuthenticationException>(() => server.ConnectAsync(_place.ClientPort, protocol: refused))));
        await server.Log.LineAsync("rejected connection on client endpoint", "tls: client offered only unsupported versions");
    }

    [Fact]
    public async Task Only_the_configured_cipher_suites_are_used_for_TLS_1_2()
    {
        await using RunningServer server = await StartAsync("--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
        Assert.Equal(TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
            (await server.ConnectAsync(_place.ClientPort, protocol: SslProtocols.Tls12)).Suite);
        Assert.Equal(SslProtocols.Tls13, (await server.ConnectAsync(_place.ClientPort)).Protocol);
    }

    [Fact]
    public async Task A_client_needs_a_valid_unrevoked_certificate_from_the_trusted_CA()
    {
        using X509Certificate2 revoked = _authority.Sign("revoked"), known = _authority.Sign("known"),
            expired = _authority.Sign("expired", days: -1);
        using X509Certificate2 foreign = _untrusted.Sign("foreign"), wrong = _authority.Sign("wrong", isForClients: false);
        using X509Certificate2 behind = _intermediate.Sign("behind");
        _authority.Revoke(revoked);
        await using RunningServer server =
            await StartAsync($"--trusted-ca-file={_authority.CaFile}", $"--client-crl-file={_authority.CrlFile}");
        await server.ConnectAsync(_place.ClientPort, known);
        await server.ConnectAsync(_place.ClientPort, behind, SslProtocols.None, _intermediate.Certificate);
        await server.AssertRejectsAsync(_place.ClientPort, "certificate required", "tls: client didn't provide a certificate");
        await server.AssertRejectsAsync(_place.ClientPort, "unknown certificate authority",
            "x509: certificate signed by unknown authority", foreign);
        await server.AssertRejectsAsync(_place.ClientPort, "expired certificate",
            "x509: certificate has expired or is not yet valid: current time", expired);
        await server.AssertRejectsAsync(_place.ClientPort, "bad certificate",
            "x509: certificate specifies an incompatible key usage", wrong);
        await server.AssertRejectsAsync(_place.ClientPort, "revoked certificate",
            $"transport: certificate serial {revoked.SerialNumber.ToLowerInvariant()} revoked", revoked);

        // The revocation list is read for each connection, and applies to every certificate in the client's chain.
        _authority.Revoke(_intermediate.Certificate);
        await server.AssertRejectsAsync(_place.ClientPort, "revoked certificate",
            $"serial {_intermediate.Certificate.SerialNumber.ToLowerInvariant()} revoked", behind, _intermediate.Certificate);
        await server.ConnectAsync(_place.ClientPort, known);
    }

    [Theory]
    [InlineData(SslProtocols.Tls12)]
    [InlineData(SslProtocols.Tls13)]
    public async Task The_handshake_names_the_trusted_CAs_and_carries_the_certificate_file_as_it_is(SslProtocols protocol)
    {
        using X509Certificate2 known = _authority.Sign("known");
        X509Certificate2[] following = [_untrusted.Certificate, _authority.Certificate];
        await File.AppendAllLinesAsync(PathOf("server.crt"), ["", .. following.Select(each => each.ExportCertificatePem())]);
        await using RunningServer server = await StartAsync($"--trusted-ca-file={_authority.CaFile}");
        using var socket = new TcpClient();
        await socket.ConnectAsync(_place.Address, _place.ClientPort);
        await using var stream = new SslStream(socket.GetStream());
        string[] named = [], sent = [];

        await stream.AuthenticateAsClientAsync(new SslClientAuthenticationOptions
        {
            EnabledSslProtocols = protocol,
            LocalCertificateSelectionCallback = (_, _, _, _, issuers) => (named = issuers).Length > 0 ? known : null!,
            RemoteCertificateValidationCallback = (_, _, chain, _) =>
            {
                sent = [.. chain!.ChainPolicy.ExtraStore.Select(each => each.Subject)];
                return true;
            },
        });

        Assert.Equal([_authority.Certificate.Subject], named);
        Assert.Equal(following.Select(each => each.Subject), sent);
    }

    [Fact]
    public async Task An_intermediate_CA_can_be_trusted_without_its_root()
    {
        using X509Certificate2 behind = _intermediate.Sign("behind"), known = _authority.Sign("known");
        await using RunningServer server = await StartAsync($"--trusted-ca-file={_intermediate.CaFile}");
        await server.ConnectAsync(_place.ClientPort, behind);
        await server.AssertRejectsAsync(_place.ClientPort, "unknown certificate authority",
            "x509: certificate signed by unknown authority", known);
    }

    [Fact]
    public async Task Only_client_certificates_with_an_allowed_host_name_are_accepted()
    {
        using X509Certificate2 named = _authority.Sign("named", host: "a.example"),
            other = _authority.Sign("other", host: "b.example");
        await using RunningServer server =
            await StartAsync($"--trusted-ca-file={_authority.CaFile}", "--client-cert-allowed-hostname=a.example");
        await server.ConnectAsync(_place.ClientPort, named);
        await server.AssertRejectsAsync(_place.ClientPort, "bad certificate", "client certificate authentication failed", other);
    }

    [Fact]
    public async Task A_renewed_server_certificate_is_used_for_the_next_connection()
    {
        // Rotate the files as Kubernetes does: they are symlinks into a directory, and the symlink to that directory is replaced.
        string one = Directory.CreateDirectory(PathOf("one")).FullName, two = Directory.CreateDirectory(PathOf("two")).FullName,
            current = PathOf("current");
        Move("server", one);
        Directory.CreateSymbolicLink(current, one);
        File.CreateSymbolicLink(PathOf("server.crt"), Path.Combine(current, "server.crt"));
        File.CreateSymbolicLink(PathOf("server.key"), Path.Combine(current, "server.key"));
        await using RunningServer server = await StartAsync();
        string before = (await server.ConnectAsync(_place.ClientPort)).Certificate.SerialNumber;

        string link = PathOf("server.crt"), key = PathOf("server.key");
        using X509Certificate2 renewed = _authority.Sign("renewed", _place.Address);
        File.Move(PathOf("renewed.crt"), Path.Combine(two, "server.crt"));
        File.Move(PathOf("renewed.key"), Path.Combine(two, "server.key"));
        Directory.Delete(current);
        Directory.CreateSymbolicLink(current, two);
        Assert.Equal(renewed.SerialNumber, (await server.ConnectAsync(_place.ClientPort)).Certificate.SerialNumber);
        Assert.NotEqual(before, renewed.SerialNumber);

        File.Delete(key);
        Assert.Equal(renewed.SerialNumber, (await server.ConnectAsync(_place.ClientPort)).Certificate.SerialNumber);
        await server.Log.LineAsync("failed to find peer cert files", $"open {key}: no such file or directory");
        File.CreateSymbolicLink(key, Path.Combine(current, "server.key"));
        await server.ConnectAsync(_place.ClientPort);
        Assert.True(File.Exists(link));
    }

    [Fact]
    public async Task One_port_can_serve_both_TLS_and_plain_HTTP()
    {
        string plain = $"http://{_place.Address}:{_place.ClientPort}", tls = $"https://{_place.Address}:{_place.ClientPort}";
        await using RunningServer server = await StartAsync($"--listen-client-urls={tls},{plain}");
        await server.ConnectAsync(_place.ClientPort);
        using var client = new HttpClient();
        Assert.Contains("etcdserver", await client.GetStringAsync($"{plain}/version", TestContext.Current.CancellationToken));
    }

    [Fact]
    public async Task Startup_fails_without_creating_the_data_directory_if_the_client_port_is_in_use()
    {
        using var other = new TcpListener(_place.Address, _place.ClientPort);
        other.Start();
        IOException error = await Assert.ThrowsAsync<IOException>(() => StartAsync());
        Assert.Equal($"listen tcp {_place.Address}:{_place.ClientPort}: bind: address already in use", error.Message);
        Assert.False(Directory.Exists(PathOf("data")));
    }

    [Fact]
    public async Task A_plain_HTTP_request_to_a_TLS_port_is_logged_as_rejected()
    {
        await using RunningServer server = await StartAsync();
        using var socket = new TcpClient();
        await socket.ConnectAsync(_place.Address, _place.ClientPort, TestContext.Current.CancellationToken);
        await socket.GetStream().WriteAsync("GET /version HTTP/1.1\r\n\r\n"u8.ToArray(), TestContext.Current.CancellationToken);
        await server.Log.LineAsync("rejected connection on client endpoint",
            "tls: first record does not look like a TLS handshake");
    }

    [Fact]
    public async Task Startup_fails_with_a_specific_error_for_invalid_TLS_files_or_cipher_suites()
    {
        string missing = PathOf("missing.crt"), cert = PathOf("server.crt");
        using X509Certificate2 other = _authority.Sign("other");
        (string Error, string[] Flags)[] cases =
        [
            ($"open {missing}: no such file or directory", [$"--cert-file={missing}"]),
            ($"KeyFile and CertFile must both be present[key: , cert: {cert}]", ["--key-file="]),
            ($"open {missing}: no such file or directory", [$"--trusted-ca-file={missing}"]),
            ($"ClientKeyFile and ClientCertFile must both be present or both absent: key: , cert: {cert}]",
                [$"--client-cert-file={cert}"]),
            ("tls: private key does not match public key", [$"--key-file={PathOf("other.key")}"]),
            ("tls: failed to find any PEM data in key input",
                [$"--key-file={cert}".Replace(".crt", ".txt", StringComparison.Ordinal)]),
            ("unexpected TLS cipher suite \"FOO\"", ["--cipher-suites=FOO"]),
            ("http2: TLSConfig.CipherSuites is missing an HTTP/2-required AES_128_GCM_SHA256 cipher",
                ["--cipher-suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"]),
        ];
        await File.WriteAllTextAsync(PathOf("server.txt"), "no key", TestContext.Current.CancellationToken);
        foreach ((string expected, string[] flags) in cases)
        {
            IOException error = await Assert.ThrowsAnyAsync<IOException>(() => StartAsync(flags));
            Assert.StartsWith(expected, error.Message);
        }
    }

    private Task<RunningServer> StartAsync(params string[] flags) =>
        RunningServer.StartAsync(_directory, _place, [.. ServerFiles, .. flags]);

    private string PathOf(string name) => Path.Combine(_directory, name);

    private void Move(string name, string directory)
    {
        File.Move(PathOf(name + ".crt"), Path.Combine(directory, name + ".crt"));
        File.Move(PathOf(name + ".key"), Path.Combine(directory, name + ".key"));
    }
}
