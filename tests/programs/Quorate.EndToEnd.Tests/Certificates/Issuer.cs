using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>A certificate and its private key. It can sign other certificates even if it is not a valid CA.</summary>
/// <param name="Certificate">The certificate, without the private key.</param>
/// <param name="Signer">Signs with the private key.</param>
/// <param name="KeyPem">The private key in PEM format.</param>
public sealed record Issuer(X509Certificate2 Certificate, X509SignatureGenerator Signer, string KeyPem)
{
    public string Pem => Certificate.ExportCertificatePem();

    /// <summary>Creates a self-signed root CA.</summary>
    public static Issuer Root(string name, X509SignatureGenerator? key = null) =>
        Sign(null, name, key, days: (-30, 30), Authority());

    public Issuer Sign(string name, params X509Extension[] extensions) => Sign(this, name, null, (-10, 10), extensions);

    /// <param name="issuer">The issuer, or null for a self-signed certificate.</param>
    /// <param name="key">The subject's key, or null to generate an ECDSA key.</param>
    /// <param name="days">The start and end of the validity period, in days from now.</param>
    public static Issuer Sign(Issuer? issuer, string name, X509SignatureGenerator? key, (int From, int To) days,
        params X509Extension[] extensions)
    {
        string pem;
        if (key is Ed25519Key edwards)
        {
            pem = edwards.Pem;
        }
        else
        {
            // The key is not disposed, because the signature generator keeps using it.
            ECDsa curve = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            pem = curve.ExportPkcs8PrivateKeyPem();
            key ??= X509SignatureGenerator.CreateForECDsa(curve);
        }

        return Sign(issuer, name, key, pem, days, extensions);
    }

    public static Issuer Sign(Issuer? issuer, string name, X509SignatureGenerator key, string keyPem, (int From, int To) days,
        params X509Extension[] extensions)
    {
        var subject = new X500DistinguishedName($"CN={name}");
        var request = new CertificateRequest(subject, key.PublicKey, HashAlgorithmName.SHA256);
        foreach (X509Extension extension in extensions)
        {
            request.CertificateExtensions.Add(extension);
        }

        byte[] serial = RandomNumberGenerator.GetBytes(12);
        serial[0] = (byte)((serial[0] & 0x7f) | 0x40);
        DateTimeOffset now = DateTimeOffset.UtcNow;
        X509Certificate2 certificate = request.Create(issuer?.Certificate.SubjectName ?? subject, issuer?.Signer ?? key,
            now.AddDays(days.From), now.AddDays(days.To), serial);
        return new Issuer(certificate, key, keyPem);
    }

    /// <param name="length">The path length constraint of the CA certificate, or null for no limit.</param>
    public static X509Extension Authority(int? length = null) =>
        new X509BasicConstraintsExtension(certificateAuthority: true, length is not null, length ?? 0, critical: true);
}
