using Quorate.Transport.Tls;

namespace Quorate.Server.Hosting.Certificates;

/// <summary>A certificate or a CA that a member uses.</summary>
/// <param name="Use">A label for metrics, such as "peer" or "peer_ca".</param>
/// <param name="IsEssential">Whether connections are known to fail once it has expired.</param>
internal sealed record UsedCertificate(string Use, string Subject, string File, CertificateExpiry Expiry, bool IsEssential,
    string Remedy);
