using Quorate.Http.Callers;

namespace Quorate.Http.Tls;

/// <summary>What a connection keeps of an accepted certificate.</summary>
internal sealed record AdmittedCertificate(CallerStanding Standing, CallerCertificateRegistry.Caller Caller, PresentedChain Chain)
{
    /// <summary>The expiry in UTC.</summary>
    public DateTime End => Caller.Expiry.End.UtcDateTime;

    public RenewalTable.Holder Holder => new(Caller.Owner, Standing.Name, Caller.Address);
}
