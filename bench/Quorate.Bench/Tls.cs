using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Bench;

/// <summary>
/// The certificates of a run with <c>--tls</c>. As under kubeadm, they have RSA keys of 2048 bits, and both ports demand one
/// from each caller.
/// </summary>
public sealed partial class Tls
{
    private readonly RSA _key = RSA.Create(2048);
    private readonly X509Certificate2 _authority;
    private readonly SslStreamCertificateContext _client;

    public Tls()
    {
        using RSA key = RSA.Create(2048);
        var request = new CertificateRequest("CN=authority", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        _authority = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(7));
        _client = SslStreamCertificateContext.Create(Issue("127.0.0.1").CopyWithPrivateKey(_key), [_authority], offline: true);
    }

    /// <summary>Null in a run without TLS.</summary>
    public static Tls? Current { get; set; }

    public X509ChainPolicy Trust => new()
    {
        TrustMode = X509ChainTrustMode.CustomRootTrust,
        CustomTrustStore = { _authority },
        RevocationMode = X509RevocationMode.NoCheck,
    };

    /// <summary>Limits OpenSSL to X25519, in this process and in those it starts. Must precede all cryptography.</summary>
    public static void PinCurve()
    {
        // .NET has no option for the curve, and native libraries do not see its copy of the environment.
        string settings = Path.Combine(AppContext.BaseDirectory, "openssl.cnf");
        Environment.SetEnvironmentVariable("OPENSSL_CONF", settings);
        _ = setenv("OPENSSL_CONF", settings, overwrite: 1);
    }

    public static string Url(string address, int port) => $"{(Current is null ? "http" : "https")}://{address}:{port}";

    /// <summary>Writes the files of a member, and returns the flags that name them.</summary>
    /// <param name="stem">The beginning of the files' paths.</param>
    public string[] MemberFlags(string stem, string address)
    {
        File.WriteAllText($"{stem}.ca", _authority.ExportCertificatePem());
        File.WriteAllText($"{stem}.crt", Issue(address).ExportCertificatePem());
        File.WriteAllText($"{stem}.key", _key.ExportPkcs8PrivateKeyPem());
        return
        [
            .. ((string[])["--", "--peer-"]).SelectMany(port => (string[])
            [
                $"{port}cert-file={stem}.crt", $"{port}key-file={stem}.key", $"{port}trusted-ca-file={stem}.ca",
                $"{port}client-cert-auth",
            ]),
        ];
    }

    /// <summary>Returns the flags with which <c>etcdctl</c> uses the files of a member.</summary>
    public static string[] ClientFlags(string stem) => [$"--cacert={stem}.ca", $"--cert={stem}.crt", $"--key={stem}.key"];

    public SslClientAuthenticationOptions Client(string host) =>
        new() { TargetHost = host, ClientCertificateContext = _client, CertificateChainPolicy = Trust };

    public Stream Secure(NetworkStream connection, string host)
    {
        SslClientAuthenticationOptions options = Client(host);
        options.ApplicationProtocols = [SslApplicationProtocol.Http2];
        var stream = new SslStream(connection);
        stream.AuthenticateAsClient(options);
        return stream;
    }

    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int setenv(string name, string value, int overwrite);

    private X509Certificate2 Issue(string address)
    {
        // Connections to any loopback address come from 127.0.0.1, and a member compares that with its peer's certificate.
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Parse(address));
        names.AddIpAddress(IPAddress.Loopback);
        var request = new CertificateRequest("CN=root", _key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        request.CertificateExtensions.Add(names.Build());
        return request.Create(_authority, _authority.NotBefore, _authority.NotAfter, RandomNumberGenerator.GetBytes(8));
    }
}
