using System.Net;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Server.Tests.Security;

/// <summary>TLS on the peer port, and automatically generated certificates (spec 06 §10.3, §10.6).</summary>
[LinuxOnly]
public sealed class PeerTlsTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-tls").FullName;
    private readonly TestAuthority _authority;
    private readonly TestAuthority _untrusted;
    private readonly Place _place = Place.Find();

    public PeerTlsTests()
    {
        _authority = new TestAuthority(_directory);
        _untrusted = new TestAuthority(_directory, "untrusted");
        _authority.Sign("server", _place.Address);
    }

    private string[] Files =>
    [
        "--auto-tls", $"--peer-cert-file={Path.Combine(_directory, "server.crt")}",
            $"--peer-key-file={Path.Combine(_directory, "server.key")}",
        $"--peer-trusted-ca-file={_authority.CaFile}",
    ];

    public void Dispose()
    {
        _authority.Dispose();
        _untrusted.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task A_peer_certificate_must_be_valid_and_match_the_address_that_the_peer_connects_from()
    {
        using X509Certificate2 right = _authority.Sign("right", _place.Address),
            wrong = _authority.Sign("wrong", IPAddress.Parse("9.9.9.9")), silent = _authority.Sign("silent");
        using X509Certificate2 named = _authority.Sign("named", host: "nowhere.invalid");
        using X509Certificate2 foreign = _untrusted.Sign("foreign", _place.Address),
            revoked = _authority.Sign("revoked", _place.Address);
        _authority.Revoke(revoked);
        await using RunningServer server =
            await RunningServer.StartAsync(_directory, _place, [.. Files, $"--peer-crl-file={_authority.CrlFile}"]);
        await server.ConnectAsync(_place.PeerPort, right);
        await server.ConnectAsync(_place.PeerPort, silent);
        await server.AssertRejectsAsync(_place.PeerPort, "certificate required", "tls: client didn't provide a certificate");
        await server.AssertRejectsAsync(_place.PeerPort, alert: null,
            $"x509: certificate is valid for 9.9.9.9, not {_place.Address}", wrong);
        await server.AssertRejectsAsync(_place.PeerPort, alert: null,
            $"tls: \\\"{_place.Address}\\\" does not match any of DNSNames [\\\"nowhere.invalid\\\"]", named);
        await server.AssertRejectsAsync(_place.PeerPort, "unknown certificate authority",
            "x509: certificate signed by unknown authority", foreign);
        await server.AssertRejectsAsync(_place.PeerPort, "revoked certificate", "revoked", revoked);
    }

    [Fact]
    public async Task A_peer_certificate_need_not_match_the_IP_address_of_the_peer_if_SAN_verification_is_skipped()
    {
        using X509Certificate2 wrong = _authority.Sign("wrong", IPAddress.Parse("9.9.9.9"));
        await using RunningServer server =
            await RunningServer.StartAsync(_directory, _place, [.. Files, "--peer-skip-client-san-verification"]);
        await server.ConnectAsync(_place.PeerPort, wrong);
    }

    [Theory]
    [InlineData("--peer-cert-allowed-cn=m1,m2", "m2", "m3")]
    [InlineData("--peer-cert-allowed-hostname=m2.example", "m2", "m3")]
    public async Task A_member_accepts_only_peer_certificates_that_match_its_allowed_cn_or_allowed_hostname_flag(
        string flag, string allowed, string refused)
    {
        using X509Certificate2 one = _authority.Sign(allowed, _place.Address, allowed + ".example"),
            other = _authority.Sign(refused, _place.Address, refused + ".example");
        await using RunningServer server = await RunningServer.StartAsync(_directory, _place, [.. Files, flag]);
        await server.ConnectAsync(_place.PeerPort, one);
        await server.AssertRejectsAsync(_place.PeerPort, "bad certificate", "client certificate authentication failed", other);
    }

    [Theory]
    [InlineData("key.pem")]
    [InlineData("cert.pem")]
    public async Task A_member_generates_its_auto_TLS_files_again_if_one_is_empty(string name)
    {
        string[] flags = ["--auto-tls", "--peer-auto-tls"];
        await (await RunningServer.StartAsync(_directory, _place, flags)).DisposeAsync();
        File.WriteAllText(Path.Combine(_directory, "data", "fixtures", "client", name), "");

        await using RunningServer again = await RunningServer.StartAsync(_directory, _place, flags);

        Assert.Equal("O=etcd", (await again.ConnectAsync(_place.ClientPort)).Certificate.Subject);
    }

    [Fact]
    public async Task A_member_reuses_its_generated_auto_TLS_certificate_after_a_restart()
    {
        string[] flags = ["--auto-tls", "--peer-auto-tls", "--self-signed-cert-validity=3"];
        string fixtures = Path.Combine(_directory, "data", "fixtures"), serial;
        await using (RunningServer server = await RunningServer.StartAsync(_directory, _place, flags))
        {
            using X509Certificate2 shown = (await server.ConnectAsync(_place.ClientPort)).Certificate;
            using X509Certificate2 made =
                X509CertificateLoader.LoadCertificateFromFile(Path.Combine(fixtures, "client", "cert.pem"));
            serial = shown.SerialNumber;
            Assert.Equal(made.SerialNumber, serial);
            Assert.Equal("O=etcd", made.Subject);
            Assert.Equal(3 * 365, (made.NotAfter - made.NotBefore).TotalDays);
            Assert.Equal(256, made.GetECDsaPublicKey()!.KeySize);
            Assert.Equal([_place.Address],
                made.Extensions.OfType<X509SubjectAlternativeNameExtension>().Single().EnumerateIPAddresses());
            Assert.True(made.Extensions.OfType<X509BasicConstraintsExtension>().Single().CertificateAuthority);
            Assert.StartsWith("-----BEGIN EC PRIVATE KEY-----",
                await File.ReadAllTextAsync(Path.Combine(fixtures, "peer", "key.pem"), TestContext.Current.CancellationToken));
            Assert.True(OperatingSystem.IsWindows() || File.GetUnixFileMode(Path.Combine(fixtures, "peer", "key.pem"))
                == (UnixFileMode.UserRead | UnixFileMode.UserWrite));
            await server.ConnectAsync(_place.PeerPort);
        }

        await using RunningServer again = await RunningServer.StartAsync(_directory, _place, flags);
        Assert.Equal(serial, (await again.ConnectAsync(_place.ClientPort)).Certificate.SerialNumber);
    }
}
