using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>Somebody who signs certificates: an authority, or one who only claims to be.</summary>
/// <param name="Certificate">Without its key.</param>
/// <param name="Signer">Signs with the key.</param>
/// <param name="KeyPem">The key as its file has it.</param>
public sealed record Issuer(X509Certificate2 Certificate, X509SignatureGenerator Signer, string KeyPem)
{
    public string Pem => Certificate.ExportCertificatePem();

    /// <summary>An authority that nobody signed.</summary>
    public static Issuer Root(string name, X509SignatureGenerator? key = null) =>
        Sign(null, name, key, days: (-30, 30), Authority());

    public Issuer Sign(string name, params X509Extension[] extensions) => Sign(this, name, null, (-10, 10), extensions);

    /// <param name="issuer">Null to sign by itself.</param>
    /// <param name="key">An ECDSA key of its own if null.</param>
    /// <param name="days">From today, of the first and the last moment.</param>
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
            // Kept for as long as the generator is.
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

    /// <param name="length">Of the longest way below it; null for no limit.</param>
    public static X509Extension Authority(int? length = null) =>
        new X509BasicConstraintsExtension(certificateAuthority: true, length is not null, length ?? 0, critical: true);
}
