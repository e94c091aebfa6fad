using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Tests.Support;

/// <summary>A company's CA, which issues client certificates with any names and lifetimes.</summary>
internal sealed class ExternalIssuer
{
    private readonly string _directory;

    /// <param name="uriDomain">The only domain in which the CA may name URIs; null for any.</param>
    /// <param name="spiffeId">The URI that the CA itself carries; null for none.</param>
    public ExternalIssuer(string directory, string name = "company", string? uriDomain = null, double days = 3650,
        string? spiffeId = null)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, critical: true));
        if (uriDomain is not null)
        {
            var constraints = new AsnWriter(AsnEncodingRules.DER);
            using (constraints.PushSequence())
            using (constraints.PushSequence(new Asn1Tag(TagClass.ContextSpecific, 0)))
            using (constraints.PushSequence())
            {
                constraints.WriteCharacterString(UniversalTagNumber.IA5String, uriDomain, new(TagClass.ContextSpecific, 6));
            }

            request.CertificateExtensions.Add(new X509Extension("2.5.29.30", constraints.Encode(), critical: true));
        }

        if (spiffeId is not null)
        {
            var names = new SubjectAlternativeNameBuilder();
            names.AddUri(new Uri(spiffeId));
            request.CertificateExtensions.Add(names.Build());
        }

        _directory = directory;
        Certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddYears(-1), DateTimeOffset.UtcNow.AddDays(days));
        File.WriteAllText(CaFile = Path.Combine(directory, $"{name}-ca.crt"), Certificate.ExportCertificatePem());
    }

    public X509Certificate2 Certificate { get; }

    public string CaFile { get; }

    /// <summary>
    /// Writes FILE.crt and FILE.key. A renewal keeps the key and replaces the certificate in one step, so the files always match.
    /// </summary>
    /// <param name="names">The subject, such as "CN=ann", and URIs, separated by "|". Either may be missing.</param>
    /// <param name="left">The time until the expiry; an hour by default.</param>
    /// <param name="age">For how long the certificate has been valid already.</param>
    public Files Issue(string file, string names, TimeSpan? left = null, TimeSpan age = default)
    {
        string path = Path.Combine(_directory, file);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        if (File.Exists($"{path}.key"))
        {
            key.ImportFromPem(File.ReadAllText($"{path}.key"));
        }
        else
        {
            File.WriteAllText($"{path}.key", key.ExportPkcs8PrivateKeyPem());
        }

        ILookup<bool, string> isSubject = names.Split('|').ToLookup(name => name.Contains('=', StringComparison.Ordinal));
        var request = new CertificateRequest(isSubject[true].FirstOrDefault() ?? "O=company", key, HashAlgorithmName.SHA256);
        if (isSubject[false].Any())
        {
            var uris = new AsnWriter(AsnEncodingRules.DER);
            using (uris.PushSequence())
            {
                foreach (string uri in isSubject[false])
                {
                    uris.WriteCharacterString(UniversalTagNumber.IA5String, uri, new(TagClass.ContextSpecific, 6));
                }
            }

            request.CertificateExtensions.Add(new X509Extension("2.5.29.17", uris.Encode(), critical: false));
        }

        DateTimeOffset now = DateTimeOffset.UtcNow;
        using X509Certificate2 issued =
            request.Create(Certificate, now - age, now + (left ?? TimeSpan.FromHours(1)), RandomNumberGenerator.GetBytes(12));
        File.WriteAllText($"{path}.new", issued.ExportCertificatePem());
        File.Move($"{path}.new", $"{path}.crt", overwrite: true);
        return new Files($"{path}.crt", $"{path}.key", issued.NotAfter.ToUniversalTime());
    }

    /// <param name="End">The expiry in UTC.</param>
    internal sealed record Files(string Cert, string Key, DateTime End)
    {
        public X509Certificate2 Load() => X509Certificate2.CreateFromPemFile(Cert, Key);
    }
}
