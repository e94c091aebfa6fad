using System.Collections.Concurrent;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>A fixed set of trusted certificates, whoever has signed them, against which chains are verified.</summary>
internal sealed class TrustAnchors(X509Certificate2Collection certificates)
{
    private const int MaxCachedChains = 1024;

    /// <summary>
    /// The maximum total size of the CA names that a server lists in the handshake, in bytes. If they are larger, it lists none,
    /// because Java clients refuse handshake messages above 32 KiB.
    /// </summary>
    private const int MaxAnnouncedBytes = 32_000;

    // The certificates by subject. They are parsed lazily, because a system's bundle has over a hundred, of which a process needs
    // one or two.
    private readonly ILookup<string, Lazy<ParsedCertificate?>> _bySubject = certificates.ToLookup(
        each => ParsedCertificate.KeyOf(each.SubjectName),
        each => new Lazy<ParsedCertificate?>(() => ParsedCertificate.TryParse(each, out _)));

    // Only the time can change the verdict on a chain, so an accepted one is cached with the validity period of its path.
    private readonly ConcurrentDictionary<string, (DateTime From, DateTime To, X509Certificate2 Anchor)> _accepted = new();
    private readonly ConcurrentDictionary<string, bool> _usedKeys = new();

    public X509Certificate2Collection Certificates => certificates;

    /// <summary>Whether their file has further certificates, which could not be read.</summary>
    public bool IsIncomplete { get; init; }

    /// <summary>
    /// The CAs that a server names in the handshake, so that a client with several keys can choose. Null if their names exceed
    /// <c>MaxAnnouncedBytes</c>, and on Windows, which can name only the CAs of a system store.
    /// </summary>
    public SslCertificateTrust? Announcement => field ??= (OperatingSystem.IsLinux() || OperatingSystem.IsMacOS())
        && certificates.Sum(each => sizeof(ushort) + each.SubjectName.RawData.Length) <= MaxAnnouncedBytes
            ? SslCertificateTrust.CreateForX509Collection(certificates, sendTrustInHandshake: true) : null;

    /// <summary>The public keys of the CAs at which accepted chains have ended.</summary>
    public IEnumerable<string> UsedKeys => _usedKeys.Keys;

    /// <summary>Returns why a certificate is refused; null if it is accepted.</summary>
    /// <param name="sent">The certificate, followed by the others that came with it, in any order.</param>
    /// <param name="usage">The OID of the extended key usage.</param>
    /// <param name="now">The time in UTC.</param>
    public string? GetError(IReadOnlyList<X509Certificate2> sent, string usage, DateTime now) =>
        GetError(sent, usage, now, out _);

    /// <summary>Also gives the trusted certificate at which the path of an accepted one ends; null for a refused one.</summary>
    public string? GetError(IReadOnlyList<X509Certificate2> sent, string usage, DateTime now, out X509Certificate2? anchor)
    {
        anchor = null;
        string key = CacheKey(sent, usage);
        if (_accepted.TryGetValue(key, out (DateTime From, DateTime To, X509Certificate2 Anchor) valid)
            && valid.From <= now && now <= valid.To)
        {
            anchor = valid.Anchor;
            return null;
        }

        List<ParsedCertificate> parsed = [];
        foreach (X509Certificate2 certificate in sent)
        {
            if (ParsedCertificate.TryParse(certificate, out string malformed) is not { } each)
            {
                return malformed;
            }

            parsed.Add(each);
        }

        if (!parsed[0].HasHandshakeKey || parsed.Exists(each => each.HasOversizedKey))
        {
            return "certificate contains an unsupported type or size of public key";
        }

        var builder = new CertificatePathBuilder(WithSubject, parsed[1..], usage, now);
        if (builder.Build(parsed[0]) is { } error)
        {
            return error;
        }

        if (_accepted.Count >= MaxCachedChains)
        {
            _accepted.Clear();
        }

        // If the caller's own certificate is the trusted one, the path has an object that does not outlive the handshake.
        ParsedCertificate last = builder.Path[^1];
        anchor = WithSubject(last.Subject)
            .First(each => each.Certificate.RawDataMemory.Span.SequenceEqual(last.Certificate.RawDataMemory.Span)).Certificate;
        _usedKeys[anchor.GetPublicKeyString()] = true;
        _accepted[key] = (builder.Path.Max(each => each.NotBefore), builder.Path.Min(each => each.NotAfter), anchor);
        return null;
    }

    private static string CacheKey(IReadOnlyList<X509Certificate2> sent, string usage)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (X509Certificate2 certificate in sent)
        {
            hash.AppendData(certificate.RawDataMemory.Span);
        }

        return Convert.ToBase64String(hash.GetHashAndReset()) + usage;
    }

    private IEnumerable<ParsedCertificate> WithSubject(string subject) =>
        _bySubject[subject].Select(each => each.Value).OfType<ParsedCertificate>();
}
