using System.Security.Cryptography.X509Certificates;
using Quorate.Http.Callers;

namespace Quorate.Http.Tls;

/// <summary>What a connection keeps of an accepted certificate, whose object does not outlive the handshake.</summary>
/// <param name="Chain">The encoded certificates, the caller's own first.</param>
internal sealed record AdmittedCertificate(CallerStanding Standing, CallerCertificateRegistry.Caller Caller, byte[][] Chain)
{
    /// <summary>The expiry in UTC.</summary>
    public DateTime End => Caller.Expiry.End.UtcDateTime;

    public RenewalTable.Holder Holder => new(Caller.Owner, Caller.Issuer, Standing, Caller.Address);

    public bool Is(X509Certificate2 certificate) => certificate.RawDataMemory.Span.SequenceEqual(Chain[0]);
}
