using Quorate.Protocol.Transport.Tls;

namespace Quorate.Server.Hosting.Certificates;

/// <summary>A certificate or a CA that a member uses.</summary>
/// <param name="Use">
/// The TLS role in which it is used, with "_ca" appended for a CA, such as "peer" or "peer_ca". It labels the metrics.
/// </param>
/// <param name="IsEssential">Whether connections are known to fail once it has expired.</param>
internal sealed record UsedCertificate(string Use, string Subject, string File, CertificateExpiry Expiry, bool IsEssential,
    string Remedy);
