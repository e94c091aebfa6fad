using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Tests.Support;

/// <summary>A certificate authority for one test. It writes the certificates that it signs to files.</summary>
internal sealed class TestAuthority : IDisposable
{
    private const string ServerUsage = "1.3.6.1.5.5.7.3.1";
    private const string ClientUsage = "1.3.6.1.5.5.7.3.2";

    private readonly string _directory;
    private readonly CertificateRevocationListBuilder _revoked = new();

    public TestAuthority(string directory, string name = "authority", TestAuthority? issuer = null)
    {
        _directory = directory;
        Certificate = Make(name, issuer?.Certificate, isAuthority: true, null, null, null, true);
        File.WriteAllText(CaFile = Path.Combine(directory, name + ".crt"), Certificate.ExportCertificatePem());
        CrlFile = Path.Combine(directory, name + ".crl");
    }

    public X509Certificate2 Certificate { get; }

    public string CaFile { get; }

    /// <summary>The path of the revocation list. The file exists only after a call of <see cref="Revoke"/>.</summary>
    public string CrlFile { get; }

    public void Dispose() => Certificate.Dispose();

    /// <summary>Signs a certificate and writes NAME.crt and NAME.key.</summary>
    /// <param name="days">The number of days until the certificate expires; negative for an expired one.</param>
    /// <param name="isForClients">Whether the certificate is also valid for client authentication.</param>
    /// <param name="following">Certificates to append to the file, such as intermediate CAs.</param>
    public X509Certificate2 Sign(string name, IPAddress? address = null, string? host = null, int days = 10,
        bool isForClients = true,
        params X509Certificate2[] following)
    {
        X509Certificate2 certificate = Make(name, Certificate, isAuthority: false, address, host, days, isForClients);
        File.WriteAllText(Path.Combine(_directory, name + ".crt"),
            string.Join('\n', following.Prepend(certificate).Select(each => each.ExportCertificatePem())));
        File.WriteAllText(Path.Combine(_directory, name + ".key"), certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem());
        return certificate;
    }

    /// <summary>Adds a certificate to the revocation list, and writes the list.</summary>
    public void Revoke(X509Certificate2 certificate)
    {
        _revoked.AddEntry(certificate);
        DateTimeOffset now = DateTimeOffset.UtcNow;
        File.WriteAllBytes(CrlFile, _revoked.Build(Certificate, 1, now.AddDays(1), HashAlgorithmName.SHA256, thisUpdate: now));
    }

    private static X509Certificate2 Make(string name, X509Certificate2? issuer, bool isAuthority, IPAddress? address,
        string? host, int? days, bool isForClients)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isAuthority, false, 0, critical: true));
        if (isAuthority)
        {
            request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign,
                critical: true));
        }
        else
        {
            OidCollection usages = isForClients ? [new Oid(ServerUsage), new Oid(ClientUsage)] : [new Oid(ServerUsage)];
            request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(usages, critical: false));
        }

        if (address is not null || host is not null)
        {
            var names = new SubjectAlternativeNameBuilder();
            if (address is not null)
            {
                names.AddIpAddress(address);
            }

            if (host is not null)
            {
                names.AddDnsName(host);
            }

            request.CertificateExtensions.Add(names.Build());
        }

        DateTimeOffset now = DateTimeOffset.UtcNow;
        if (issuer is null)
        {
            return request.CreateSelfSigned(now.AddDays(-30), now.AddDays(30));
        }

        using X509Certificate2 signed =
            request.Create(issuer, now.AddDays(-20), now.AddDays(days ?? 20), RandomNumberGenerator.GetBytes(12));
        return signed.CopyWithPrivateKey(key);
    }
}
