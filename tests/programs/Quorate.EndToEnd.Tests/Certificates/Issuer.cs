using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Org.BouncyCastle.Asn1;
using Org.BouncyCastle.Crypto;
using Org.BouncyCastle.Crypto.Operators;
using Org.BouncyCastle.OpenSsl;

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

    /// <summary>Certifies the same name and key again, as for a renewal or a cross certificate.</summary>
    public Issuer Reissue(Issuer? issuer, (int From, int To) days, params X509Extension[] extensions) =>
        Sign(issuer, Certificate.GetNameInfo(X509NameType.SimpleName, forIssuer: false), Signer, KeyPem, days, extensions);

    /// <summary>Replaces the signature, also in ways that .NET refuses.</summary>
    /// <param name="version1">Whether to remove the version and the extensions.</param>
    public Issuer Resign(Issuer issuer, string algorithm = "SHA256withECDSA", bool version1 = false)
    {
        using var key = new PemReader(new StringReader(issuer.KeyPem));
        var signer = new Asn1SignatureFactory(algorithm, (AsymmetricKeyParameter)key.ReadObject());
        Asn1Encodable[] fields = [.. (Asn1Sequence)Asn1Sequence.GetInstance(Certificate.RawData)[0]];
        fields[2] = (Asn1Encodable)signer.AlgorithmDetails;
        var signed = new DerSequence(version1 ? fields[1..7] : fields);
        IStreamCalculator<IBlockResult> signing = signer.CreateCalculator();
        signing.Stream.Write(signed.GetEncoded());
        var whole = new DerSequence(signed, fields[2], new DerBitString(signing.GetResult().Collect()));
        return this with { Certificate = X509CertificateLoader.LoadCertificate(whole.GetEncoded()) };
    }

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
        var subject = new X500DistinguishedName(name.Length == 0 ? "" : $"CN={name}");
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
