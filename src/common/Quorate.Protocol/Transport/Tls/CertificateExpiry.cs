using System.Globalization;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>When a certificate expires, and from when operators are warned of that.</summary>
internal readonly record struct CertificateExpiry(DateTimeOffset Warning, DateTimeOffset End)
{
    /// <summary>
    /// Computes when to warn: in the last fifth of the lifetime, since automatic renewal usually happens with a third left. The
    /// warning comes at most 30 days before the end, or 180 days for a CA, whose replacement involves every client.
    /// </summary>
    /// <param name="backdating">The part of the validity that had passed when the certificate was issued.</param>
    public static CertificateExpiry Of(X509Certificate2 certificate, bool isCa = false, TimeSpan backdating = default)
    {
        DateTime end = certificate.NotAfter.ToUniversalTime();
        long fifth = Math.Max((end - certificate.NotBefore.ToUniversalTime() - backdating).Ticks / 5, 0);
        return new CertificateExpiry(end.AddTicks(-Math.Min(fifth, TimeSpan.TicksPerDay * (isCa ? 180 : 30))), end);
    }

    /// <summary>Returns a phrase such as "expires at 2027-01-31T12:00:00Z".</summary>
    public string Describe(DateTimeOffset now) =>
        string.Create(CultureInfo.InvariantCulture, $"{(now > End ? "expired" : "expires")} at {End:yyyy-MM-dd'T'HH:mm:ss'Z'}");
}
