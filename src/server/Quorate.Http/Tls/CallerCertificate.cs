using System.Net;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>The data of a client certificate that the log and the check of addresses need.</summary>
/// <param name="Description">The subject and the serial number.</param>
/// <param name="Addresses">The IP addresses for which the certificate is valid.</param>
/// <param name="Names">The DNS names for which the certificate is valid.</param>
internal sealed record CallerCertificate(string Description, IReadOnlyList<IPAddress> Addresses, IReadOnlyList<string> Names)
{
    public static CallerCertificate Of(X509Certificate2 certificate)
    {
        (IReadOnlyList<IPAddress> addresses, IReadOnlyList<string> names) = CertificateNames.Of(certificate);
        return new CallerCertificate($"{certificate.Subject}, serial {certificate.SerialNumber.ToLowerInvariant()}", addresses,
            names);
    }
}
