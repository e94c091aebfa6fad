using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Quorate.Server.Security;
using Quorate.Transport.Issuing;
using Quorate.Transport.Tls;

namespace Quorate.Server.Hosting.Certificates;

/// <summary>One role in which a member presents a certificate and verifies those of others. One task inspects it.</summary>
/// <param name="name">A label for metrics.</param>
/// <param name="own">Null if the member presents no certificate in this role.</param>
internal sealed class CertificateUse(string name, ICertificateSource? own, string certFile, CertificateTrust trust, string caFile)
{
    /// <summary>The public keys of the CAs that have verified a certificate, also in earlier versions of the file.</summary>
    private readonly HashSet<string> _usedKeys = [];
    private bool _hadValidPath;

    /// <summary>Whether the certificate comes from --auto-tls or --peer-auto-tls. Usually nobody verifies it.</summary>
    public bool IsGenerated { get; init; }

    private string Remedy => own switch
    {
        RenewingCertificate => "run `etcdctl cluster secret rotate`, and copy the file to all members",
        _ when IsGenerated => "delete the file, and restart the member",
        _ => "replace the file, which takes effect without a restart",
    };

    public static CertificateUse OfServer(string name, TlsFiles tls) =>
        new(name, tls.Own, tls.CertFile, tls.Trust, tls.TrustedCaFile) { IsGenerated = tls.IsGenerated };

    /// <summary>Reads the files. Each problem is a sentence without its subject, the member.</summary>
    public (UsedCertificate[] Used, string[] Problems) Inspect(DateTimeOffset now)
    {
        SslStreamCertificateContext? context = own?.Read();
        X509Certificate2[] chain = context is null ? [] : [context.TargetCertificate, .. context.IntermediateCertificates];
        TrustAnchors? anchors = trust.ReadConfigured();
        bool hasValidPath = chain.Length > 0 && anchors is not null && ((string[])[CertificateTrust.ServerUsage,
            CertificateTrust.ClientUsage]).Any(usage => anchors.GetError(chain, usage, now.UtcDateTime) is null);
        UsedCertificate[] used = [.. chain.Take(1).Select(DescribeOwn), .. DescribeCas(chain, anchors, hasValidPath)];
        List<string> problems = [.. new[] { own?.Error, trust.Error }.OfType<IOException>()
            .Select(error => $"keeps using the earlier content of a file, so repair it before a restart: {error.Message}")];

        // Only peers have to trust certificates like their own. Some setups never do, so only a change counts.
        _hadValidPath |= hasValidPath && name == "peer";
        if (chain is [var leaf, ..] && leaf.NotBefore > now)
        {
            problems.Add($"presents {certFile}, which is invalid before {leaf.NotBefore.ToUniversalTime():s}Z. Check the clocks");
        }
        else if (_hadValidPath && !hasValidPath && used.All(each => now <= each.Expiry.End))
        {
            problems.Add($"may refuse its peers, because {caFile} no longer verifies its own {certFile}. Add the missing CA");
        }

        return (used, [.. problems]);
    }

    private UsedCertificate DescribeOwn(X509Certificate2 leaf)
    {
        var expiry = CertificateExpiry.Of(leaf);
        return new UsedCertificate(name, leaf.Subject, certFile,
            own is RenewingCertificate ? expiry with { Warning = expiry.End } : expiry, !IsGenerated, Remedy);
    }

    /// <summary>A CA renewed with the same key counts once. Chains often end with a needless cross certificate.</summary>
    private IEnumerable<UsedCertificate> DescribeCas(X509Certificate2[] chain, TrustAnchors? anchors, bool hasValidPath)
    {
        // Clients may have moved from one CA of a bundle to a later one.
        X509Certificate2[] used = [.. FindAnchors(chain, anchors, hasValidPath)];
        return chain.Skip(1).Select(ca => (Ca: ca, File: certFile, IsEssential: ca.Subject == chain[0].Issuer))
            .Concat(used.Select(ca => (Ca: ca, File: caFile,
                IsEssential: chain.Any(link => link.Issuer == ca.Subject) || used.All(other => other.NotAfter <= ca.NotAfter))))
            .OrderByDescending(each => each.Ca.NotAfter).DistinctBy(each => each.Ca.GetPublicKeyString())
            .Select(each => new UsedCertificate($"{name}_ca", each.Ca.Subject, each.File,
                CertificateExpiry.Of(each.Ca, isCa: true), each.IsEssential && !hasValidPath, Remedy));
    }

    /// <summary>A bundle may have a hundred CAs, of which some have always expired. Only those in use matter.</summary>
    private IEnumerable<X509Certificate2> FindAnchors(X509Certificate2[] chain, TrustAnchors? anchors, bool hasValidPath)
    {
        if (own is RenewingCertificate renewing)
        {
            return [renewing.Issuer.Certificate];
        }

        _usedKeys.UnionWith(anchors?.UsedKeys ?? []);
        return anchors?.Certificates.Where(ca => anchors.Certificates.Count == 1 || _usedKeys.Contains(ca.GetPublicKeyString())
            || (!hasValidPath && chain.Any(link => link.Issuer == ca.Subject))) ?? [];
    }
}
