using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Quorate.Http.Callers;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// The CAs that verify the callers of a port, as their files are at one moment. A CA is external only if the operator has said
/// so, and it may be a trusted one as well.
/// </summary>
/// <param name="trusted">The CAs of etcd's CA file, or the own and previous ones of a cluster secret; null for none.</param>
/// <param name="ofSecret">The external CAs in a cluster secret; null without one.</param>
/// <param name="ofFile">Those of --external-ca-file; null without that flag.</param>
internal sealed class CallerAuthorities(TrustAnchors? trusted, X509Certificate2Collection? ofSecret = null,
    X509Certificate2Collection? ofFile = null)
{
    private const string Unknown = CertificatePathBuilder.UnknownAuthority;

    private readonly (TrustAnchors?, X509Certificate2Collection?, X509Certificate2Collection?) _sources =
        (trusted, ofSecret, ofFile);

    private readonly TrustAnchors _external = new([.. ofSecret ?? [], .. ofFile ?? []]);

    public TrustAnchors Trusted { get; } = trusted ?? new TrustAnchors([]);

    /// <summary>The CAs that a server names in the handshake. Go and Java send no certificate of any other.</summary>
    public SslCertificateTrust? Announcement => All.Announcement;

    /// <summary>Whether some external CA has no trusted one behind it.</summary>
    public bool HasOnlyExternal => _external.Certificates.Any(ca => !Trusted.Certificates.Contains(ca)
        && Trusted.GetError([ca], CertificateTrust.ClientUsage, DateTime.UtcNow) is not null);

    private TrustAnchors All => field ??= new([.. Trusted.Certificates, .. _external.Certificates]);

    private Dictionary<string, DateTime> EndsByKey => field ??= All.Certificates.GroupBy(ca => ca.GetPublicKeyString())
        .ToDictionary(same => same.Key, same => same.Max(ca => ca.NotAfter.ToUniversalTime()));

    /// <summary>Returns the standing of a certificate that only a trusted CA has verified.</summary>
    public static CallerStanding StandingOfTrusted(X509Certificate2 certificate) => ClusterSecret.IsNameOfCa(certificate.Issuer)
        ? new CallerStanding(CertifiedName.Of(certificate))
        : new CallerStanding(CertifiedName.CommonNameOf(certificate)) { FollowsEtcd = true };

    /// <summary>Returns the same external CAs beside other trusted ones.</summary>
    public CallerAuthorities WithTrusted(TrustAnchors anchors) => new(anchors, _external.Certificates);

    public bool IsMadeOf(TrustAnchors? anchors, X509Certificate2Collection? inSecret, X509Certificate2Collection? inFile) =>
        _sources == (anchors, inSecret, inFile);

    /// <summary>Returns the standing of a caller; null if its certificate is refused.</summary>
    /// <param name="now">The time in UTC.</param>
    /// <param name="error">Why the certificate is refused; null if it is not.</param>
    public CallerStanding? Verify(IReadOnlyList<X509Certificate2> sent, DateTime now, out string? error)
    {
        string? ofTrusted = Trusted.GetError(sent, CertificateTrust.ClientUsage, now, out X509Certificate2? trustedCa);
        string? ofExternal = GetExternalError(sent, now, out X509Certificate2? externalCa);
        error = null;
        if (ofExternal is null)
        {
            CertifiedName name = CertifiedName.Of(sent[0]);
            bool isReserved = name.Text == "root" || Identity.IsOfHolder(sent[0]);
            if (ofTrusted is null || !isReserved)
            {
                return WithCa(new CallerStanding(name) { IsExternal = !isReserved, IsOnlyExternal = ofTrusted is not null },
                    externalCa!);
            }

            ofExternal = "an external CA cannot certify the user root or a holder of the cluster secret";
        }

        if (ofTrusted is null)
        {
            return WithCa(StandingOfTrusted(sent[0]), trustedCa!);
        }

        error = ofTrusted == Unknown ? ofExternal : ofTrusted;
        return null;
    }

    private string? GetExternalError(IReadOnlyList<X509Certificate2> sent, DateTime now, out X509Certificate2? ca)
    {
        ca = null;
        if (_external.Certificates.Count == 0)
        {
            return Unknown;
        }

        return _external.GetError(sent, CertificateTrust.ClientUsage, now, out ca)
            ?? SpiffeTrustDomain.GetError(ca!, CertifiedName.Of(sent[0]));
    }

    private CallerStanding WithCa(CallerStanding standing, X509Certificate2 ca)
    {
        string key = ca.GetPublicKeyString();
        return standing with { CaKey = key, CaEnd = EndsByKey[key] };
    }
}
