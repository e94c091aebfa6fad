using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Transport.Issuing;

/// <summary>How long a caller's certificate lasts, not counting the time by which a cluster secret backdates it.</summary>
internal static class CallerLifetime
{
    private static readonly TimeSpan s_short = TimeSpan.FromDays(2);

    /// <summary>
    /// Whether a certificate lasts two days or less. A program renews such a certificate, and its expiry is its only revocation.
    /// A longer one is usually renewed by a person, who may overlook the date.
    /// </summary>
    public static bool IsShort(X509Certificate2 certificate) =>
        certificate.NotAfter.ToUniversalTime() - certificate.NotBefore.ToUniversalTime() - BackdatingOf(certificate) <= s_short;

    public static CertificateExpiry ExpiryOf(X509Certificate2 certificate) =>
        CertificateExpiry.Of(certificate, backdating: BackdatingOf(certificate));

    private static TimeSpan BackdatingOf(X509Certificate2 certificate) =>
        ClusterSecret.IsNameOfCa(certificate.Issuer) ? CertificateAuthority.ClockTolerance : TimeSpan.Zero;
}
