using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// The user name in a client certificate. .NET's "simple name" must not be used, because it falls back to the organisation or an
/// address.
/// </summary>
/// <param name="Text">Empty if the certificate has none.</param>
internal sealed record CertifiedName(string Text, bool IsUri)
{
    public static readonly CertifiedName None = new("", IsUri: false);

    /// <summary>Returns the name by etcd's rule, which knows only the common name.</summary>
    public static CertifiedName CommonNameOf(X509Certificate2 certificate) =>
        new(SubjectAttribute.OrNull(certificate, SubjectAttribute.CommonName) ?? "", IsUri: false);

    /// <summary>Returns the only URI if it is a SPIFFE ID, else the common name, and without one the only URI.</summary>
    public static CertifiedName Of(X509Certificate2 certificate)
    {
        CertifiedName common = CommonNameOf(certificate);

        // Issuers put any text into the field for URIs. Without a scheme, it could be the name of a person.
        if (CertificateNames.Of(certificate).Uris is not [var uri] || !uri.Contains(':', StringComparison.Ordinal))
        {
            return common;
        }

        // SPIRE copies a workload's first DNS name into the common name, and the workload's owner chooses that name.
        bool isSpiffeId = uri.StartsWith("spiffe:", StringComparison.OrdinalIgnoreCase);
        return isSpiffeId || common == None ? new CertifiedName(uri, IsUri: true) : common;
    }
}
