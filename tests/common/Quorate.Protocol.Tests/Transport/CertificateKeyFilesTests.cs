using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Tests.Transport;

/// <summary>Reading certificate and key files, including common mistakes, and matching host names.</summary>
[LinuxOnly]
public sealed class CertificateKeyFilesTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-pair-").FullName;

    private string Cert => Path.Combine(_directory, "a.crt");

    private string Key => Path.Combine(_directory, "a.key");

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("missing", "open {key}: no such file or directory")]
    [InlineData("empty", "tls: failed to find any PEM data in key input ({key})")]
    [InlineData("encrypted", "tls: failed to parse private key: it is encrypted ({key}); "
        + "\"openssl pkey -in {key} -out NEW\" writes it without its passphrase")]
    [InlineData("encrypted in the old form",
        "tls: failed to parse private key: it is encrypted ({key}); "
        + "\"openssl pkey -in {key} -out NEW\" writes it without its passphrase")]
    [InlineData("of another pair", "tls: private key does not match public key or cannot be used (cert: {cert}, key: {key})")]
    [InlineData("of another kind", "tls: private key does not match public key or cannot be used (cert: {cert}, key: {key})")]
    [InlineData("a certificate", "tls: found a certificate rather than a key in the PEM for the private key ({key})")]
    [InlineData("for SSH", "tls: failed to parse private key: it is a key for SSH, not for TLS ({key})")]
    [InlineData("public", "tls: failed to find PEM block with type ending in \"PRIVATE KEY\" in key input "
        + "after skipping PEM blocks of the following types: [PUBLIC KEY] ({key})")]
    [InlineData("swapped", "tls: failed to find certificate PEM data in certificate input, but did find a private key; "
        + "PEM inputs may have been switched ({key})")]
    public void Each_kind_of_unusable_private_key_file_has_its_own_error_message(string kind, string expected)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256), other = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using RSA rsa = RSA.Create(2048);
        string certificate = Write(key);
        string? content = kind switch
        {
            "empty" => "",
            "encrypted" => key.ExportEncryptedPkcs8PrivateKeyPem("secret",
                new PbeParameters(PbeEncryptionAlgorithm.Aes256Cbc, HashAlgorithmName.SHA256, 10)),
            "encrypted in the old form" => "-----BEGIN EC PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n"
                + "DEK-Info: AES-128-CBC,00\n\nAAAA\n-----END EC PRIVATE KEY-----\n",
            "of another pair" => other.ExportPkcs8PrivateKeyPem(),
            "of another kind" => rsa.ExportRSAPrivateKeyPem(),
            "a certificate" => certificate,
            "for SSH" => "-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA\n-----END OPENSSH PRIVATE KEY-----\n",
            "public" => key.ExportSubjectPublicKeyInfoPem(),
            _ => key.ExportPkcs8PrivateKeyPem(),
        };
        if (kind != "missing")
        {
            File.WriteAllText(Key, content);
        }

        CertificateKeyFiles pair = kind == "swapped" ? new CertificateKeyFiles(Key, Cert) : new CertificateKeyFiles(Cert, Key);
        string message = Assert.ThrowsAny<IOException>(() => pair.Read()).Message;
        Assert.StartsWith(expected.Replace("{key}", Key, StringComparison.Ordinal)
            .Replace("{cert}", Cert, StringComparison.Ordinal), message);
        Assert.DoesNotContain("\n", message);
    }

    [Theory]
    [InlineData("EC PRIVATE KEY")]
    [InlineData("PRIVATE KEY")]
    [InlineData("with parameters")]
    [InlineData("in one file")]
    [InlineData("UTF-16")]
    [InlineData("Windows")]
    public void A_private_key_is_read_in_each_supported_PEM_format_and_text_encoding(string form)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        string certificate = Write(key), text = form == "PRIVATE KEY" ? key.ExportPkcs8PrivateKeyPem()
            : key.ExportECPrivateKeyPem();
        text = form switch
        {
            "with parameters" => $"-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n{text}\n",
            "in one file" => $"{certificate}\n{text}\n",
            "Windows" => $"\ufeff{text.Replace("\n", "\r\n", StringComparison.Ordinal)}\r\n",
            _ => text,
        };
        File.WriteAllText(Key, text, form == "UTF-16" ? Encoding.Unicode : new UTF8Encoding(false));
        Assert.Equal("CN=a", new CertificateKeyFiles(form == "in one file" ? Key : Cert, Key).Read().TargetCertificate.Subject);
    }

    [Fact]
    public void A_private_key_is_read_whatever_format_its_label_claims()
    {
        using ECDsa curve = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using RSA rsa = RSA.Create(2048);
        foreach ((string certificate, byte[] key) in ((string, byte[])[])
        [
            (Write(curve), curve.ExportPkcs8PrivateKey()), (Write(curve), curve.ExportECPrivateKey()),
            (SelfSign(rsa, "CN=a"), rsa.ExportPkcs8PrivateKey()), (SelfSign(rsa, "CN=a"), rsa.ExportRSAPrivateKey()),
        ])
        {
            foreach (string label in (string[])["PRIVATE KEY", "EC PRIVATE KEY", "RSA PRIVATE KEY", "ECDSA PRIVATE KEY"])
            {
                File.WriteAllText(Cert, certificate);
                File.WriteAllText(Key, PemEncoding.WriteString(label, key));
                Assert.True(new CertificateKeyFiles(Cert, Key).Read().TargetCertificate.HasPrivateKey);
            }
        }
    }

    [Fact]
    public void A_root_that_is_too_weak_for_OpenSSL_to_send_is_left_out_of_the_chain()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using RSA weak = RSA.Create(512), strong = RSA.Create(2048);
        File.WriteAllLines(Cert, [Write(key), SelfSign(weak, "CN=weak"), SelfSign(strong, "CN=strong")]);
        File.WriteAllText(Key, key.ExportPkcs8PrivateKeyPem());

        Assert.Equal("CN=strong", Assert.Single(new CertificateKeyFiles(Cert, Key).Read().IntermediateCertificates).Subject);
    }

    /// <summary>A wildcard matches exactly one label of the host name.</summary>
    [Theory]
    [InlineData("etcd.example", "etcd.example", true)]
    [InlineData("etcd.example", "ETCD.example.", true)]
    [InlineData("etcd.example", "a.etcd.example", false)]
    [InlineData("*.example", "a.example", true)]
    [InlineData("*.example", "a.b.example", false)]
    [InlineData("*.example", "example", false)]
    [InlineData("etcd.example.", "etcd.example", false)]
    [InlineData("etcd.example.", "etcd.example.", true)]
    [InlineData("etcd_1", "etcd_1", true)]
    [InlineData("127.0.0.1", "127.0.0.1", false)]
    public void A_DNS_name_in_a_certificate_must_match_the_whole_host_name(
        string name, string host, bool isMatched) =>
        Assert.Equal(isMatched, new CertificateNames([IPAddress.Parse("10.0.0.1")], [name]).Match(host));

    private static string SelfSign(RSA key, string subject)
    {
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        using X509Certificate2 certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        return certificate.ExportCertificatePem();
    }

    private string Write(ECDsa key)
    {
        using X509Certificate2 certificate = new CertificateRequest("CN=a", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        string pem = certificate.ExportCertificatePem();
        File.WriteAllText(Cert, pem);
        return pem;
    }
}
