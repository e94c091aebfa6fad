using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// The user name in a client certificate: its common name, or without one, its only URI, such as a SPIFFE ID. .NET's "simple
/// name" must not be used, because it falls back to the organisation or an address.
/// </summary>
/// <param name="Text">Empty if the certificate has neither.</param>
internal sealed record CertifiedName(string Text, bool IsUri)
{
    public static readonly CertifiedName None = new("", IsUri: false);

    // All calls of a connection ask for the name of the same object.
    private static readonly ConditionalWeakTable<X509Certificate2, CertifiedName> s_known = [];

    public static CertifiedName Of(X509Certificate2 certificate) => s_known.GetValue(certificate, Read);

    private static CertifiedName Read(X509Certificate2 certificate)
    {
        if (SubjectAttribute.OrNull(certificate, SubjectAttribute.CommonName) is { Length: > 0 } common)
        {
            return new CertifiedName(common, IsUri: false);
        }

        // Issuers put any text into the field for URIs. Without a scheme, it could be the name of a person.
        return CertificateNames.Of(certificate).Uris is [var uri] && uri.Contains(':', StringComparison.Ordinal)
            ? new CertifiedName(uri, IsUri: true) : None;
    }
}
