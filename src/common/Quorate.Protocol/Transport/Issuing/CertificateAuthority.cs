using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Transport.Issuing;

/// <summary>
/// One of the two CAs of a cluster secret: that for peers or that for clients. During a rotation it trusts its predecessor, and
/// has a cross certificate, in which the predecessor certifies this CA's key (RFC 4210 §4.4). So the holders of the old and of
/// the new secret accept each other.
/// </summary>
/// <param name="own">The self-signed certificate, any cross certificate, and the key.</param>
/// <param name="previous">The CAs that are trusted until they are retired. Their keys are not kept.</param>
/// <param name="external">Other people's CAs, which verify callers and nothing else.</param>
internal sealed class CertificateAuthority(CertificateWithKey own, X509Certificate2Collection previous,
    X509Certificate2Collection external)
{
    /// <summary>
    /// Certificates are valid from this long before they are issued, so that hosts whose clocks are behind accept them.
    /// </summary>
    public static readonly TimeSpan ClockTolerance = TimeSpan.FromDays(2);

    private const int SerialBytes = 16;

    public X509Certificate2 Certificate => own.Certificate;

    public X509Certificate2Collection Previous => previous;

    public X509Certificate2Collection External => external;

    /// <summary>The certificates to trust in both directions: those of this CA and of the previous ones.</summary>
    public TrustAnchors Anchors { get; } = new([own.Certificate, .. previous]);

    /// <param name="signer">The previous CA, which cross-signs the new one and passes on its external CAs; null for none.</param>
    public static CertificateAuthority Create(string name, DateTimeOffset now, TimeSpan lifetime,
        X509Certificate2Collection previous, CertificateAuthority? signer = null)
    {
        using ECDsa key = CreateKey();
        CertificateRequest request = CreateRequest(new X500DistinguishedName($"CN={name}"), key,
        [
            new X509BasicConstraintsExtension(certificateAuthority: true, false, 0, critical: true),
            new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign, critical: true),
        ]);
        X509Certificate2Collection chain = [Sign(request, request.SubjectName, key, now, lifetime)];
        if (signer is not null)
        {
            chain.Add(signer.Sign(request, now, lifetime));
        }

        return new CertificateAuthority(new CertificateWithKey(chain, key.ExportPkcs8PrivateKeyPem() + "\n"), previous,
            signer?.External ?? []);
    }

    public static CertificateAuthority Read(SectionedPemFile file, string name) =>
        new(file.CertificateWithKey(name), file.Certificates($"previous-{name}", isOptional: true),
            file.Certificates($"external-{name}", isOptional: true));

    public IEnumerable<(string Name, string Value)> ToSections(string name) =>
    [
        ($"external-{name}", CertificateWithKey.ToPem(external)), ($"previous-{name}", CertificateWithKey.ToPem(previous)),
        (name, CertificateWithKey.ToPem(own.Chain)), ($"{name}-key", own.Key),
    ];

    /// <summary>
    /// Returns this CA without trust in the previous ones. Servers keep sending the cross certificate, which does not make this
    /// CA accept anybody. Go programs may still need it to verify servers, because they reload their own certificate but not
    /// their CAs, and no member can tell whether such a program exists.
    /// </summary>
    public CertificateAuthority WithoutPrevious() => new(own, [], external);

    public CertificateAuthority WithExternal(X509Certificate2Collection cas) => new(own, previous, cas);

    /// <summary>Creates a key, and a certificate for it.</summary>
    public CertificateWithKey Issue(Identity identity, DateTimeOffset now, TimeSpan lifetime)
    {
        using ECDsa key = CreateKey();
        X509Certificate2 issued = Sign(CreateRequest(identity.ToSubject(), key, identity.ToExtensions()), now, lifetime);
        bool sendsCross = previous.Count > 0 || identity.Hosts.Count > 0;
        return new CertificateWithKey(sendsCross ? [issued, .. own.Chain.Skip(1)] : [issued], key.ExportPkcs8PrivateKeyPem()
            + "\n");
    }

    private static ECDsa CreateKey() => ECDsa.Create(ECCurve.NamedCurves.nistP256);

    private static CertificateRequest CreateRequest(X500DistinguishedName subject, ECDsa key,
        IEnumerable<X509Extension> extensions)
    {
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        foreach (X509Extension extension in extensions.Append(new X509SubjectKeyIdentifierExtension(request.PublicKey, false)))
        {
            request.CertificateExtensions.Add(extension);
        }

        return request;
    }

    private static X509Certificate2 Sign(CertificateRequest request, X500DistinguishedName issuer, ECDsa key, DateTimeOffset now,
        TimeSpan lifetime) => request.Create(issuer, X509SignatureGenerator.CreateForECDsa(key), now - ClockTolerance,
            now + lifetime, RandomNumberGenerator.GetBytes(SerialBytes));

    private X509Certificate2 Sign(CertificateRequest request, DateTimeOffset now, TimeSpan lifetime)
    {
        using var key = ECDsa.Create();
        key.ImportFromPem(own.Key);
        request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier(
            new X509SubjectKeyIdentifierExtension(Certificate.PublicKey, critical: false)));
        return Sign(request, Certificate.SubjectName, key, now, lifetime);
    }
}
