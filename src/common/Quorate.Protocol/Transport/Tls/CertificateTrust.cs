using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// Verifies the certificates of handshakes by Go's rules (spec 06 §10.8), against a CA file or the CAs of the operating system.
/// Nothing is downloaded.
/// </summary>
internal sealed class CertificateTrust
{
    /// <summary>The extended key usage for servers (RFC 5280 §4.2.1.12).</summary>
    public const string ServerUsage = "1.3.6.1.5.5.7.3.1";

    public const string ClientUsage = "1.3.6.1.5.5.7.3.2";

    /// <summary>How every error message begins.</summary>
    public const string ErrorPrefix = "tls: failed to verify certificate: x509: ";

    // The function that returns the trusted certificates; null if the operating system verifies the chains.
    private readonly Func<TrustAnchors>? _anchors;
    private readonly ReloadingFile<TrustAnchors>? _file;

    private CertificateTrust(Func<TrustAnchors>? anchors) => _anchors = anchors;

    private CertificateTrust(ReloadingFile<TrustAnchors> file) => (_anchors, _file) = (file.Read, file);

    /// <summary>Trusts the CAs of the operating system.</summary>
    public static CertificateTrust System { get; } = new(OperatingSystem.IsLinux() ? SystemTrust.Read : null);

    /// <summary>Why the last attempt to reload the CA file has failed; null if it succeeded, or there is no such file.</summary>
    public IOException? Error => _file?.Error;

    /// <summary>Trusts the given certificates.</summary>
    public static CertificateTrust Of(X509Certificate2Collection certificates)
    {
        var anchors = new TrustAnchors(certificates);
        return new CertificateTrust(() => anchors);
    }

    /// <summary>Trusts the certificates that a function returns. It is called in each handshake, so they can change.</summary>
    public static CertificateTrust Of(Func<TrustAnchors> read) => new(read);

    /// <summary>Reads the CAs from a file for each handshake. Without a path, uses those of the operating system.</summary>
    /// <exception cref="IOException">The file is unreadable or contains no certificate.</exception>
    public static CertificateTrust FromFile(string? path) => string.IsNullOrEmpty(path) ? System
        : new CertificateTrust(new ReloadingFile<TrustAnchors>(path, (content, last) =>
        {
            if (last is not null)
            {
                PemFile.CheckComplete(path, content);
            }

            (X509Certificate2Collection found, bool hasDamage) = PemFile.Authorities(path, content);

            // New damage may have hit a CA that is in use. Damage that was there before must not prevent the removal of a CA.
            if (hasDamage && last is { IsIncomplete: false } && !last.Certificates.All(found.Contains))
            {
                throw new PemException($"{path} has a damaged certificate");
            }

            return new TrustAnchors(found) { IsIncomplete = hasDamage };
        }));

    /// <summary>
    /// Whether an error from <see cref="GetServerError"/> says only that the certificate leads to no trusted CA. The host name
    /// has not been checked in that case.
    /// </summary>
    public static bool IsUnknownAuthority(string error) => error == ErrorPrefix + CertificatePathBuilder.UnknownAuthority;

    /// <summary>Whether the message of a failed handshake is an error from <see cref="GetServerError"/>.</summary>
    public static bool IsRefusal(string error) => error.StartsWith(ErrorPrefix, StringComparison.Ordinal);

    /// <summary>
    /// Returns the certificates that the other side has sent, its own first. In a validation callback, .NET passes the others in
    /// the chain's <c>ExtraStore</c>.
    /// </summary>
    public static IReadOnlyList<X509Certificate2> Sent(X509Certificate2 certificate, X509Chain chain) =>
    [
        certificate,
        .. chain.ChainPolicy.ExtraStore.Where(each => !each.RawDataMemory.Span.SequenceEqual(certificate.RawDataMemory.Span)),
    ];

    /// <summary>
    /// Creates the policy for the chain that .NET builds in every handshake. Its result counts only if <c>_anchors</c> is null,
    /// which leaves verification to the operating system. In all other cases the chain gets no roots, so that building it costs
    /// little.
    /// </summary>
    public X509ChainPolicy CreatePolicy()
    {
        MissingHomeWorkaround.Ensure();
        return new X509ChainPolicy
        {
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
            TrustMode = _anchors is null ? X509ChainTrustMode.System : X509ChainTrustMode.CustomRootTrust,
        };
    }

    /// <summary>Returns the CAs as they are now; null for those of the operating system.</summary>
    public TrustAnchors? ReadConfigured() => this == System ? null : _anchors!();

    /// <summary>Returns Go's error message if a client's certificate is refused; otherwise null.</summary>
    /// <param name="sent">The client's certificate, followed by the others that it has sent.</param>
    /// <param name="chain">The chain that the handshake has built with <see cref="CreatePolicy"/>. Linux needs none.</param>
    public string? GetClientError(IReadOnlyList<X509Certificate2> sent, X509Chain? chain) =>
        Describe(GetChainError(sent, chain, ClientUsage));

    /// <summary>Returns Go's error message if a server's certificate is refused; otherwise null.</summary>
    /// <param name="chain">The chain that the handshake has built with <see cref="CreatePolicy"/>.</param>
    /// <param name="host">The host for which the certificate must be valid.</param>
    public string? GetServerError(X509Certificate2 certificate, X509Chain chain, string host) => Describe(
        GetChainError(Sent(certificate, chain), chain, ServerUsage) ?? CertificateNames.Of(certificate).GetMismatchError(host));

    public static string? Describe(string? reason) => reason is null ? null : ErrorPrefix + reason;

    private string? GetChainError(IReadOnlyList<X509Certificate2> sent, X509Chain? chain, string usage) =>
        _anchors is null ? SystemTrust.GetError(chain) : _anchors().GetError(sent, usage, DateTime.UtcNow);
}
