using System.Formats.Asn1;
using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>The fields of a certificate that path validation needs (RFC 5280 §4), and the rules for one certificate.</summary>
internal sealed class ParsedCertificate
{
    public const string Expired = "certificate has expired or is not yet valid";

    private const string AnyUsage = "2.5.29.37.0";
    private const int MaxRsaBits = 8192;
    private const string RsaKey = "1.2.840.113549.1.1.1";
    private const string EllipticKey = "1.2.840.10045.2.1";

    /// <summary>The OIDs of the supported elliptic curves: P-224, P-256, P-384 and P-521.</summary>
    private static readonly string[] s_curves = ["1.3.132.0.33", "1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"];

    private readonly int _version;
    private readonly byte[] _key;
    private readonly bool _hasUnhandledExtension;
    private byte[] _encodedNames = [];
    private bool _isCa;
    private int _maxPathLength = int.MaxValue;
    private X509KeyUsageFlags _keyUsages;
    private string?[] _extendedUsages = [];

    private ParsedCertificate(X509Certificate2 certificate)
    {
        Certificate = certificate;
        Subject = KeyOf(certificate.SubjectName);
        Issuer = KeyOf(certificate.IssuerName);
        NotBefore = certificate.NotBefore.ToUniversalTime();
        NotAfter = certificate.NotAfter.ToUniversalTime();
        _version = certificate.Version;
        _key = certificate.GetPublicKey();
        CheckKey();

        HashSet<string> seen = [];
        foreach (X509Extension extension in _version < 3 ? [] : certificate.Extensions)
        {
            string id = extension.Oid?.Value ?? "";
            if (!seen.Add(id))
            {
                throw new CryptographicException($"certificate contains duplicate extension with OID \"{id}\"");
            }

            _hasUnhandledExtension |= !TryRead(id, extension) && extension.Critical;
        }
    }

    public X509Certificate2 Certificate { get; }

    /// <summary>The encoded name of the subject in base64, for exact comparisons (see <see cref="KeyOf"/>).</summary>
    public string Subject { get; }

    /// <summary>The encoded name of the issuer in base64, for exact comparisons (see <see cref="KeyOf"/>).</summary>
    public string Issuer { get; }

    public DateTime NotBefore { get; }

    public DateTime NotAfter { get; }

    /// <summary>The subject key identifier; empty if there is none.</summary>
    public string KeyId { get; private set; } = "";

    /// <summary>The key identifier of the issuer; empty if there is none.</summary>
    public string IssuerKeyId { get; private set; } = "";

    public IReadOnlyList<GeneralName> Names { get; private set; } = [];

    public NameConstraints? Constraints { get; private set; }

    public CertificatePolicies Policies { get; } = new();

    /// <summary>Whether Go can use the key in a handshake. OpenSSL knows further kinds, such as keys only for RSA-PSS.</summary>
    public bool HasHandshakeKey => Certificate.GetKeyAlgorithm() is RsaKey or EllipticKey or Ed25519Certificate.KeyAlgorithm;

    /// <summary>Whether the key is so long that the other side could waste processor time with it.</summary>
    public bool HasOversizedKey => RsaBits > MaxRsaBits;

    /// <summary>The length of the RSA key's modulus in bits; 0 if it is not an RSA key.</summary>
    public int RsaBits { get; private set; }

    /// <summary>
    /// Returns a key for comparing names by their exact encoding, as Go does. OpenSSL would ignore case, spaces and string types.
    /// </summary>
    public static string KeyOf(X500DistinguishedName name) => Convert.ToBase64String(name.RawData);

    /// <returns>Null if the certificate is malformed.</returns>
    public static ParsedCertificate? TryParse(X509Certificate2 certificate, out string error)
    {
        try
        {
            error = "";
            return new ParsedCertificate(certificate);
        }
        catch (Exception cause) when (cause is AsnContentException or CryptographicException)
        {
            error = $"malformed certificate: {cause.Message}";
            return null;
        }
    }

    /// <summary>
    /// Returns why the certificate is invalid wherever it stands in a path: it is outside its validity period, or has a critical
    /// extension that is not evaluated. Returns null if neither is the case.
    /// </summary>
    public string? GetError(DateTime now)
    {
        if (now < NotBefore || now > NotAfter)
        {
            string limit = now < NotBefore ? $"before {Rfc3339(NotBefore)}" : $"after {Rfc3339(NotAfter)}";
            return $"{Expired}: current time {Rfc3339(now)} is {limit}";
        }

        return _hasUnhandledExtension ? "unhandled critical extension" : null;
    }

    /// <summary>Returns why the certificate may not issue others; null if it may.</summary>
    /// <param name="isAnchor">
    /// Whether it is a trust anchor. Only an anchor may issue certificates if it is older than X.509 version 3, and so cannot
    /// have the CA flag.
    /// </param>
    /// <param name="intermediates">The number of certificates between this one and the leaf.</param>
    public string? GetIssuerError(bool isAnchor, int intermediates)
    {
        bool isCa = _isCa || (isAnchor && _version < 3);
        if (!isCa || (_keyUsages != X509KeyUsageFlags.None && !_keyUsages.HasFlag(X509KeyUsageFlags.KeyCertSign)))
        {
            return "invalid signature: parent certificate cannot sign this kind of certificate";
        }

        return intermediates > _maxPathLength ? "too many intermediates for path length constraint" : null;
    }

    /// <summary>Whether the certificate allows an extended key usage. Without a list it allows all.</summary>
    public bool Allows(string usage) => _extendedUsages.Length == 0 || _extendedUsages.Any(id => id == usage || id == AnyUsage);

    /// <summary>
    /// Whether this certificate and the other certify the same key for the same names, so that a path with both has a loop (RFC
    /// 4158).
    /// </summary>
    public bool IsSameEntity(ParsedCertificate other) => Subject == other.Subject && _key.AsSpan().SequenceEqual(other._key)
        && _encodedNames.AsSpan().SequenceEqual(other._encodedNames);

    private static string Rfc3339(DateTime time) => time.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);

    private static bool HasMalformedHost(GeneralName name) =>
        name.Kind == GeneralName.Uri && name.Text.Split('/', '?', '#') is [[.., ':'], "", var host, ..]
        && !NameConstraints.IsDomain(host[(host.LastIndexOf('@') + 1)..]);

    private void CheckKey()
    {
        const byte Uncompressed = 4;
        string algorithm = Certificate.GetKeyAlgorithm();
        if (algorithm == EllipticKey && (_key is not [Uncompressed, ..] || !s_curves.Contains(
            new AsnReader(Certificate.GetKeyAlgorithmParameters(), AsnEncodingRules.DER).ReadObjectIdentifier())))
        {
            throw new CryptographicException("unsupported elliptic curve or point format");
        }

        if (algorithm == RsaKey)
        {
            RsaBits = (int)new AsnReader(_key, AsnEncodingRules.DER).ReadSequence().ReadInteger().GetBitLength();
        }
    }

    /// <summary>
    /// Reads an extension. Returns false if a certificate that marks this extension as critical must be refused, because it is
    /// not fully evaluated.
    /// </summary>
    private bool TryRead(string id, X509Extension extension)
    {
        switch (id)
        {
            case "2.5.29.14":
                KeyId = new X509SubjectKeyIdentifierExtension(extension, critical: false).SubjectKeyIdentifier ?? "";
                return false;
            case "2.5.29.35": // authorityKeyIdentifier; the name and the serial number that may follow are ignored
                AsnReader fields = new AsnReader(extension.RawData, AsnEncodingRules.DER).ReadSequence();
                var tag = new Asn1Tag(TagClass.ContextSpecific, 0);
                IssuerKeyId = fields.HasData && fields.PeekTag() == tag ? Convert.ToHexString(fields.ReadOctetString(tag)) : "";
                return false;
            case "2.5.29.15":
                _keyUsages = new X509KeyUsageExtension(extension, critical: false).KeyUsages;
                return true;
            case "2.5.29.37":
                OidCollection usages = new X509EnhancedKeyUsageExtension(extension, critical: false).EnhancedKeyUsages;
                _extendedUsages = [.. usages.Cast<Oid>().Select(usage => usage.Value)];
                return true;
            case "2.5.29.19":
                var basic = new X509BasicConstraintsExtension(extension, critical: false);
                _isCa = basic.CertificateAuthority;
                _maxPathLength = basic.HasPathLengthConstraint ? basic.PathLengthConstraint : int.MaxValue;
                return true;
            case CertificateNames.ExtensionId:
                _encodedNames = extension.RawData;
                Names = GeneralName.ReadAll(_encodedNames);
                return Names.Any(HasMalformedHost) ? throw new CryptographicException("cannot parse URI") : Names.Count > 0;
            case "2.5.29.30":
                Constraints = new NameConstraints(extension.RawData);
                return !Constraints.HasOtherKinds;
            case "2.5.29.31": // cRLDistributionPoints; nothing is downloaded
                return true;
            default:
                return Policies.TryRead(id, extension.RawData);
        }
    }
}
