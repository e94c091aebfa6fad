using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Quorate.Server.Security;
using Quorate.Transport.Issuing;
using Quorate.Transport.Tls;

namespace Quorate.Server.Hosting.Certificates;

/// <summary>One role in which a member presents a certificate and verifies those of others.</summary>
/// <param name="name">A label for metrics.</param>
/// <param name="own">Null if the member presents no certificate in this role.</param>
internal sealed class CertificateUse(string name, ICertificateSource? own, string certFile, CertificateTrust trust, string caFile)
{
    /// <summary>Whether the certificate comes from --auto-tls or --peer-auto-tls. Usually nobody verifies it.</summary>
    public bool IsGenerated { get; init; }

    /// <summary>Why files could not be reloaded during the last <see cref="List"/>.</summary>
    public IEnumerable<string> Errors => new[] { own?.Error?.Message, trust.Error?.Message }.OfType<string>();

    private string Remedy => own switch
    {
        RenewingCertificate => "run `etcdctl cluster secret rotate`, and copy the file to all members",
        _ when IsGenerated => "delete the file, and restart the member",
        _ => "replace the file, which takes effect without a restart",
    };

    public static CertificateUse OfServer(string name, TlsFiles tls) =>
        new(name, tls.Own, tls.CertFile, tls.Trust, tls.TrustedCaFile) { IsGenerated = tls.IsGenerated };

    public IEnumerable<UsedCertificate> List()
    {
        SslStreamCertificateContext? context = own?.Read();
        X509Certificate2[] chain = context is null ? [] : [context.TargetCertificate, .. context.IntermediateCertificates];
        if (chain is [var leaf, ..])
        {
            var expiry = Expiry.Of(leaf);
            yield return new UsedCertificate(name, leaf.Subject, certFile,
                own is RenewingCertificate ? expiry with { Warning = expiry.End } : expiry, !IsGenerated, Remedy);
        }

        IEnumerable<(X509Certificate2 Certificate, string File)> cas =
            [.. chain.Skip(1).Select(each => (each, certFile)), .. FindAnchors(chain).Select(each => (each, caFile))];

        // A renewed CA often has the name of the old one.
        foreach ((X509Certificate2 ca, string file) in cas.OrderByDescending(each => each.Certificate.NotAfter)
            .DistinctBy(each => each.Certificate.Subject))
        {
            yield return new UsedCertificate($"{name}_ca", ca.Subject, file, Expiry.Of(ca, isCa: true),
                ca.NotAfter < DateTime.Now && !HasValidPath(chain), Remedy);
        }
    }

    /// <summary>A bundle may have a hundred CAs, of which some have always expired. Only those in use matter.</summary>
    private IEnumerable<X509Certificate2> FindAnchors(X509Certificate2[] chain)
    {
        if (own is RenewingCertificate renewing)
        {
            return [renewing.Issuer.Certificate];
        }

        return trust.ReadConfigured() is not { } anchors ? [] : anchors.Certificates.Where(each =>
            anchors.Certificates.Count == 1 || anchors.HasVerifiedWith(each) || chain.Any(link => link.Issuer == each.Subject));
    }

    private bool HasValidPath(X509Certificate2[] chain) => chain.Length > 0 && trust.HasValidPath(chain);
}
