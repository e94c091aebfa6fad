using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// Reads the common name from a certificate's subject. .NET's "simple name" must not be used: if there is no common name, it
/// returns the organisation or an address, and the client would be authenticated as the user of that name.
/// </summary>
internal static class CommonName
{
    /// <summary>Returns the common name for a log; empty if there is none, or if it is malformed.</summary>
    public static string OrEmpty(X509Certificate2 certificate) =>
        SubjectAttribute.OrNull(certificate, SubjectAttribute.CommonName) ?? "";

    /// <summary>Returns the common name; empty if there is none, the last one if there are several.</summary>
    public static string Of(X509Certificate2 certificate) => SubjectAttribute.Of(certificate, SubjectAttribute.CommonName) ?? "";
}
