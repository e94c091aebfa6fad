using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Server.Hosting.Certificates;

/// <summary>Finds the external CAs whose expiry needs an operator.</summary>
internal static class ExternalCaInspector
{
    private const string SerialNumber = "2.5.4.5";

    /// <summary>
    /// Leaves out each CA that a successor outlasts: one with the same key, or with the same name. Any other CA may belong to
    /// another issuer, and must not hide the expiry.
    /// </summary>
    public static IEnumerable<X509Certificate2> WithoutSucceeded(IEnumerable<X509Certificate2> cas) =>
        cas.OrderByDescending(ca => ca.NotAfter).DistinctBy(ca => ca.GetPublicKeyString()).DistinctBy(NameOf);

    /// <summary>The roots of SPIRE differ in the serial number in their subjects. Their URI names the trust domain.</summary>
    private static string NameOf(X509Certificate2 ca) => string.Join('\n', ca.SubjectName.EnumerateRelativeDistinguishedNames()
        .Where(part => part.HasMultipleElements || part.GetSingleElementType().Value != SerialNumber)
        .Select(part => Convert.ToBase64String(part.RawData.Span)).Concat(CertificateNames.Of(ca).Uris));
}
