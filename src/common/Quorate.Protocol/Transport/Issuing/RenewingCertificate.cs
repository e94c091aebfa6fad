using System.Net.Security;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Transport.Issuing;

/// <summary>
/// A certificate that a holder of the cluster secret issues for itself. It exists only in memory. It is renewed when it is
/// needed, rather than by a timer, so it is also valid right after a suspension or a jump of the clock.
/// </summary>
/// <param name="select">Chooses the CA of the secret that issues the certificate: that for peers or that for clients.</param>
/// <param name="describe">
/// Returns the identity to certify. It is called for each renewal, because the addresses of a host can change.
/// </param>
internal sealed class RenewingCertificate(ReloadingFile<ClusterSecret> secret, Func<ClusterSecret, CertificateAuthority> select,
    Func<Identity> describe, TimeSpan lifetime, TimeProvider time) : ICertificateSource
{
    /// <summary>
    /// The default lifetime of three days. A certificate is renewed after a third of it, so the one that is handed out has at
    /// least <c>ClockTolerance</c> left, and hosts whose clocks are that far ahead still accept it.
    /// </summary>
    public static readonly TimeSpan DefaultLifetime = CertificateAuthority.ClockTolerance * 3 / 2;

    private readonly Lock _lock = new();
    private (CertificateAuthority Issuer, DateTimeOffset Time, SslStreamCertificateContext Context)? _issued;
    private SslCertificateTrust? _announced;

    public IOException? Error => secret.Error;

    /// <summary>For a server, returns the CAs that it lists in the handshake as acceptable for client certificates.</summary>
    public Func<SslCertificateTrust?>? Announce { get; set; }

    /// <summary>The issuing CA, from the current content of the secret's file.</summary>
    public CertificateAuthority Issuer => select(secret.Read());

    public CertificateTrust Trust => field ??= CertificateTrust.Of(() => Issuer.Anchors);

    /// <summary>Creates the certificate with which a holder of the secret calls client ports, as the user root.</summary>
    public static RenewingCertificate OfRoot(ReloadingFile<ClusterSecret> secret, string owner, TimeSpan lifetime) =>
        new(secret, each => each.Clients, () => new Identity(owner, "root"), lifetime, TimeProvider.System);

    public SslStreamCertificateContext Read()
    {
        lock (_lock)
        {
            CertificateAuthority issuer = Issuer;
            DateTimeOffset now = time.GetUtcNow();
            SslCertificateTrust? announced = Announce?.Invoke();
            if (_issued is not { } last || last.Issuer != issuer || announced != _announced
                || now < last.Time || now - last.Time >= lifetime / 3)
            {
                CertificateWithKey renewed = issuer.Issue(describe() with { HoldsSecret = true }, now, lifetime);
                _issued = (issuer, now, CertificateContexts.Create(renewed.Chain, renewed.Key, announced));
                _announced = announced;
            }

            return _issued.Value.Context;
        }
    }
}
