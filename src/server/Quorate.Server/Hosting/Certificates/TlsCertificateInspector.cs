using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Server.Hosting.Certificates;

/// <summary>
/// Checks the certificate that a member presents, and the CAs with which it verifies others, for expiry and other problems. It
/// covers one role, such as "peer" or "server". It is not thread-safe: only one task uses it.
/// </summary>
/// <param name="name">The name of the role, which labels its metrics.</param>
/// <param name="own">Null if the member presents no certificate in this role.</param>
internal sealed class TlsCertificateInspector(string name, ICertificateSource? own, string certFile, CertificateTrust trust,
    string caFile)
{
    /// <summary>The public keys of the CAs that have verified a certificate, remembered across reloads of the CA file.</summary>
    private readonly HashSet<string> _usedKeys = [];
    private bool _hadValidPath;

    /// <summary>Whether the certificate comes from --auto-tls or --peer-auto-tls. Usually nobody verifies it.</summary>
    public bool IsGenerated { get; init; }

    /// <summary>The path of the revocation lists against which callers are checked; empty for none.</summary>
    public string CrlFile { get; init; } = "";

    /// <inheritdoc cref="TlsFiles.ExternalCas"/>
    public ExternalCaFile? ExternalCas { get; init; }

    /// <summary>Returns whether peers verify the certificate when the member calls them.</summary>
    public Func<bool>? IsVerifiedAsClient { get; init; }

    private string Remedy => own switch
    {
        RenewingCertificate => "run `etcdctl cluster secret rotate`, and copy the file to all members",
        _ when IsGenerated => "delete the file, and restart the member",
        _ => "replace the file, which takes effect without a restart",
    };

    public static TlsCertificateInspector OfServer(string name, TlsFiles tls, Func<bool>? isVerifiedAsClient = null) =>
        new(name, tls.Own, tls.CertFile, tls.Trust, tls.TrustedCaFile)
        {
            IsGenerated = tls.IsGenerated,
            ExternalCas = tls.ExternalCas,
            CrlFile = tls.DemandsCertificate ? tls.CrlFile : "",
            IsVerifiedAsClient = isVerifiedAsClient,
        };

    /// <summary>
    /// Reads the files, and returns the certificates in use and their problems. Each problem is the rest of a sentence that the
    /// caller begins with the member's name.
    /// </summary>
    public (UsedCertificate[] Used, string[] Problems) Inspect(DateTimeOffset now)
    {
        SslStreamCertificateContext? context = own?.Read();
        X509Certificate2[] chain = context is null ? [] : [context.TargetCertificate, .. context.IntermediateCertificates];
        TrustAnchors? anchors = trust.ReadConfigured();
        bool hasValidPath = chain.Length > 0 && anchors is not null && ((string[])[CertificateTrust.ServerUsage,
            CertificateTrust.ClientUsage]).Any(usage => anchors.GetError(chain, usage, now.UtcDateTime) is null);
        UsedCertificate[] used = [.. chain.Take(1).Select(DescribeOwn), .. DescribeCas(chain, anchors, hasValidPath)];
        UsedCertificate[] external = [.. DescribeExternalCas()];
        List<string> problems = [.. FindFileProblems(anchors)];
        if (IsVerifiedAsClient?.Invoke() == true && LacksClientUsage(chain, anchors, hasValidPath, now.UtcDateTime))
        {
            problems.Add($"cannot open new connections to its peers, because {certFile} lacks the extended key usage clientAuth, "
                + "or its CA does. Restart nothing before you replace it");
        }

        // Peers usually have certificates from the same CA, so a CA file that does not verify the member's own certificate
        // suggests that it will refuse its peers. Some setups are like that on purpose, so this is reported only if the file did
        // verify it earlier. Only the role "peer" is checked in this way.
        _hadValidPath |= hasValidPath && name == "peer";
        if (chain is [var leaf, ..] && leaf.NotBefore > now)
        {
            problems.Add($"presents {certFile}, which is invalid before {leaf.NotBefore.ToUniversalTime():s}Z. Check the clocks");
        }
        else if (_hadValidPath && !hasValidPath && used.All(each => now <= each.Expiry.End))
        {
            problems.Add($"may refuse its peers, because {caFile} no longer verifies its own {certFile}. Add the missing CA");
        }

        return ([.. used, .. external], [.. problems]);
    }

    /// <summary>Only a path shows which of the CAs that are sent along matter. Without one, the leaf alone is judged.</summary>
    private static bool LacksClientUsage(X509Certificate2[] chain, TrustAnchors? anchors, bool hasValidPath, DateTime now) =>
        hasValidPath ? anchors!.GetError(chain, CertificateTrust.ClientUsage, now) is not null
            : chain is [var leaf, ..] && ParsedCertificate.TryParse(leaf, out _)?.Allows(CertificateTrust.ClientUsage) == false;

    private IEnumerable<string> FindFileProblems(TrustAnchors? anchors)
    {
        // A cluster secret is the source of both the certificate and the CAs.
        (IOException? ofOwn, IOException? ofCas) = own is RenewingCertificate ? (null, own.Error) : (own?.Error, trust.Error);
        if (ofOwn is not null)
        {
            yield return $"keeps using the earlier content of a file, so repair it before a restart: {ofOwn.Message}";
        }

        foreach (IOException error in ((IOException?[])[ofCas, ExternalCas?.Error]).OfType<IOException>())
        {
            yield return "keeps using the earlier content of a file, and so still trusts all earlier CAs, also those that you "
                + $"have removed. Repair it before a restart: {error.Message}";
        }

        if (ExternalCas is { IsDeleted: true })
        {
            yield return "trusts no CA of --external-ca-file, because the file is missing. Restore it before a restart, or "
                + "create an empty one";
        }

        if (ExternalCas?.UnreadPart is { } unread)
        {
            yield return $"does not trust every CA of --external-ca-file: {unread}";
        }

        if (anchors is { IsIncomplete: true })
        {
            yield return $"does not trust every CA in {caFile}, because one is damaged or has trust settings. Replace it";
        }

        if (CrlFile.Length > 0 && CertificateRevocationFile.GetValidationError(CrlFile, []) is { } unreadable)
        {
            yield return $"refuses every caller's certificate until it can read its revocation lists: {unreadable}";
        }
    }

    private UsedCertificate DescribeOwn(X509Certificate2 leaf)
    {
        var expiry = CertificateExpiry.Of(leaf);
        return new UsedCertificate(name, leaf.Subject, certFile,
            own is RenewingCertificate ? expiry with { Warning = expiry.End } : expiry, !IsGenerated, Remedy);
    }

    /// <summary>
    /// Lists the CAs whose expiry matters: those in the member's own chain, and the trusted ones in use. A CA that was renewed
    /// with the same key is listed once, with its latest expiry. Within the chain only the leaf's issuer can be essential,
    /// meaning that connections fail once it expires, because chains often end with a cross certificate that nobody needs.
    /// </summary>
    private IEnumerable<UsedCertificate> DescribeCas(X509Certificate2[] chain, TrustAnchors? anchors, bool hasValidPath)
    {
        // A trusted CA counts as essential only if it has issued part of the member's chain, or is the last of the used ones to
        // expire. Clients may have moved on from an earlier CA of the bundle.
        X509Certificate2[] used = [.. FindAnchors(chain, anchors, hasValidPath)];
        return chain.Skip(1).Select(ca => (Ca: ca, File: certFile, IsEssential: ca.Subject == chain[0].Issuer))
            .Concat(used.Select(ca => (Ca: ca, File: caFile,
                IsEssential: chain.Any(link => link.Issuer == ca.Subject) || used.All(other => other.NotAfter <= ca.NotAfter))))
            .OrderByDescending(each => each.Ca.NotAfter).DistinctBy(each => each.Ca.GetPublicKeyString())
            .Select(each => new UsedCertificate($"{name}_ca", each.Ca.Subject, each.File,
                CertificateExpiry.Of(each.Ca, isCa: true), each.IsEssential && !hasValidPath, Remedy));
    }

    private IEnumerable<UsedCertificate> DescribeExternalCas()
    {
        X509Certificate2Collection ofSecret = (own as RenewingCertificate)?.Issuer.External ?? [];
        UsedCertificate Describe(X509Certificate2 ca, string file, string remedy) =>
            new("external_ca", ca.Subject, file, CertificateExpiry.Of(ca, isCa: true), IsEssential: false, remedy);

        return ExternalCaInspector.WithoutSucceeded(ofSecret.Concat(ExternalCas?.Read() ?? [])).Select(ca => ofSecret.Contains(ca)
            ? Describe(ca, caFile, "add its successor with `etcdctl cluster secret trust`, and once that issues all "
                + "certificates, withdraw this one with `etcdctl cluster secret distrust`")
            : Describe(ca, "--external-ca-file",
                "add its successor to the file, and once that issues all certificates, remove this one"));
    }

    /// <summary>
    /// Returns the trusted CAs that are actually in use. A bundle may have a hundred CAs, of which some have always expired, and
    /// warning about those would be noise.
    /// </summary>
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
