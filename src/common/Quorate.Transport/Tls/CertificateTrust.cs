using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Transport.Tls;

/// <summary>
/// Verifies certificates by Go's rules, so that a certificate accepted by etcd is accepted here, too. Every certificate in the
/// file of authorities is trusted, whoever signed it. The allowed usages must hold for the whole chain. Nothing is downloaded for
/// the verification (spec 06 §10.2, RFC 5280 §6).
/// </summary>
/// <param name="authorities">The trusted certificates; null for those of the operating system.</param>
internal sealed class CertificateTrust(X509Certificate2Collection? authorities)
{
    /// <summary>The extended key usage for servers (RFC 5280 §4.2.1.12).</summary>
    public const string ServerUsage = "1.3.6.1.5.5.7.3.1";

    private const string UnknownAuthority = "certificate signed by unknown authority";
    private const string ClientUsage = "1.3.6.1.5.5.7.3.2";
    private const string AnyUsage = "2.5.29.37.0";

    /// <summary>Signature algorithms with MD5 or SHA-1, which are refused because such signatures can be forged.</summary>
    private static readonly Dictionary<string, string> s_weakSignatures = new(StringComparer.Ordinal)
    {
        ["1.2.840.113549.1.1.4"] = "MD5-RSA",
        ["1.2.840.113549.1.1.5"] = "SHA1-RSA",
        ["1.2.840.10045.4.1"] = "ECDSA-SHA1",
        ["1.2.840.10040.4.3"] = "DSA-SHA1",
    };

    /// <summary>Errors that .NET reports but that <see cref="GetChainError"/> decides by Go's rules instead.</summary>
    private const X509ChainStatusFlags IgnoredFlags = X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot
        | X509ChainStatusFlags.NotValidForUsage | X509ChainStatusFlags.RevocationStatusUnknown
        | X509ChainStatusFlags.OfflineRevocation;

    /// <summary>Reads the authorities from a file. Without a path, uses those of the operating system.</summary>
    /// <exception cref="IOException">The file is unreadable or contains no certificate.</exception>
    public static CertificateTrust FromFile(string? path) =>
        new(string.IsNullOrEmpty(path) ? null : PemFile.Certificates(path, PemFile.Read(path)));

    /// <summary>Creates the policy with which .NET must build the certificate chain.</summary>
    public X509ChainPolicy CreatePolicy()
    {
        HomeDirectory.Ensure();
        var policy = new X509ChainPolicy { RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true };
        if (authorities is not null)
        {
            policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
            policy.CustomTrustStore.AddRange(authorities);
        }

        return policy;
    }

    /// <summary>Returns Go's error message if a client's certificate is refused; otherwise null.</summary>
    /// <param name="chain">The chain, built with the policy of <see cref="CreatePolicy"/>.</param>
    public string? GetClientError(X509Chain chain) => GetChainError(chain, ClientUsage);

    /// <summary>Returns Go's error message if a server's certificate is refused; otherwise null.</summary>
    /// <param name="chain">The chain, built with the policy of <see cref="CreatePolicy"/>.</param>
    /// <param name="host">The host for which the certificate must be valid.</param>
    public string? GetServerError(X509Certificate2 certificate, X509Chain chain, string host) =>
        GetChainError(chain, ServerUsage)
        ?? (CertificateNames.Of(certificate).GetMismatchError(host) is { } mismatch ? Describe(mismatch) : null);

    /// <summary>Whether <see cref="GetServerError"/> has found no trusted authority, and nothing else that is wrong.</summary>
    public static bool IsUnknownAuthority(string error) => error == Describe(UnknownAuthority);

    private string? GetChainError(X509Chain chain, string usage)
    {
        X509ChainElement[] path = [.. chain.ChainElements];
        int end = FindAuthority(path);
        string? reason = null;
        for (int index = 0; index <= (end < 0 ? path.Length - 1 : end) && reason is null; index++)
        {
            reason = GetElementError(path[index], isLast: index == end, signs: index > 0);
            if (reason is not null && index > 0)
            {
                // Go reports an error in an authority's certificate in this way, because it then searches for another chain and
                // finds none.
                string authority = path[index].Certificate.GetNameInfo(X509NameType.SimpleName, forIssuer: false);
                reason = $"certificate signed by unknown authority (possibly because of \"x509: {reason}\" "
                    + $"while trying to verify candidate authority certificate \"{authority}\")";
            }
        }

        reason ??= end < 0 ? UnknownAuthority : null;
        reason ??= path.Take(end + 1).All(element => IsFor(element.Certificate, usage)) ? null
            : "certificate specifies an incompatible key usage";
        return reason is null ? null : Describe(reason);
    }

    private static string Describe(string reason) => $"tls: failed to verify certificate: x509: {reason}";

    /// <summary>Returns the position of the first trusted certificate in a chain; -1 if there is none.</summary>
    private int FindAuthority(X509ChainElement[] path)
    {
        if (authorities is not null)
        {
            return Array.FindIndex(path, element => authorities.Any(authority =>
                authority.RawDataMemory.Span.SequenceEqual(element.Certificate.RawDataMemory.Span)));
        }

        const X509ChainStatusFlags Unknown = X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot;
        return path.Any(element => (StatusOf(element) & Unknown) != 0) ? -1 : path.Length - 1;
    }

    private static X509ChainStatusFlags StatusOf(X509ChainElement element) =>
        element.ChainElementStatus.Aggregate(X509ChainStatusFlags.NoError, (all, each) => all | each.Status);

    /// <param name="signs">
    /// True if the certificate has signed another one of the chain. Only then must it be an authority: any certificate can be in
    /// the list of trusted ones.
    /// </param>
    private static string? GetElementError(X509ChainElement element, bool isLast, bool signs)
    {
        X509ChainStatusFlags status = StatusOf(element)
            & ~(isLast && !signs ? IgnoredFlags | X509ChainStatusFlags.InvalidBasicConstraints : IgnoredFlags);
        X509Certificate2 certificate = element.Certificate;
        if ((status & X509ChainStatusFlags.NotTimeValid) != 0)
        {
            DateTime now = DateTime.UtcNow;
            string limit = now < certificate.NotBefore.ToUniversalTime()
                ? $"before {Rfc3339(certificate.NotBefore)}"
                : $"after {Rfc3339(certificate.NotAfter)}";
            return $"certificate has expired or is not yet valid: current time {Rfc3339(now)} is {limit}";
        }

        if (!isLast && s_weakSignatures.TryGetValue(certificate.SignatureAlgorithm.Value ?? "", out string? weak))
        {
            return $"cannot verify signature: insecure algorithm {weak}";
        }

        if ((status & X509ChainStatusFlags.HasNotSupportedCriticalExtension) != 0)
        {
            return "unhandled critical extension";
        }

        if ((status & X509ChainStatusFlags.InvalidBasicConstraints) != 0 || (signs && !IsAuthority(certificate)))
        {
            return "invalid signature: parent certificate cannot sign this kind of certificate";
        }

        if (status == X509ChainStatusFlags.NoError)
        {
            return null;
        }

        IEnumerable<X509ChainStatus> errors = element.ChainElementStatus.Where(each => (each.Status & status) != 0);
        return string.Join("; ", errors.Select(each => each.StatusInformation.Trim()));
    }

    /// <summary>
    /// A certificate of version 3 needs the CA flag to issue others (RFC 5280 §4.2.1.9). For a trusted one, OpenSSL is content
    /// with the key usage for signing certificates. Earlier versions cannot have the flag.
    /// </summary>
    private static bool IsAuthority(X509Certificate2 certificate) => certificate.Version < 3
        || certificate.Extensions.OfType<X509BasicConstraintsExtension>().Any(extension => extension.CertificateAuthority);

    /// <summary>Whether a certificate allows a usage. Without a list of usages it allows all (RFC 5280 §4.2.1.12).</summary>
    private static bool IsFor(X509Certificate2 certificate, string usage)
    {
        X509EnhancedKeyUsageExtension[] extensions = [.. certificate.Extensions.OfType<X509EnhancedKeyUsageExtension>()];
        return extensions.Length == 0 || extensions.Any(extension =>
            extension.EnhancedKeyUsages.Cast<Oid>().Any(each => each.Value == usage || each.Value == AnyUsage));
    }

    private static string Rfc3339(DateTime time) => time.ToUniversalTime()
        .ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);
}
