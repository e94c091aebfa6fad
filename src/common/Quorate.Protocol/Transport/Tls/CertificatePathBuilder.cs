using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// One depth-first search for a valid path from a certificate to a trust anchor (RFC 4158, spec 06 §10.8). The system's
/// libraries commit to one issuer at each step, and fail if a renewed or cross-signed CA offers several.
/// </summary>
/// <param name="anchors">
/// Returns the trusted certificates that have a given subject, in the form of <c>ParsedCertificate.KeyOf</c>.
/// </param>
/// <param name="intermediates">The certificates that the other side has sent with its own.</param>
/// <param name="usage">The extended key usage that the whole path must allow.</param>
internal sealed class CertificatePathBuilder(Func<string, IEnumerable<ParsedCertificate>> anchors,
    IReadOnlyList<ParsedCertificate> intermediates, string usage, DateTime now)
{
    public const string UnknownAuthority = "certificate signed by unknown authority";

    /// <summary>
    /// The maximum number of issuers to try. The other side chooses the certificates that it sends, and a few dozen can form
    /// billions of paths.
    /// </summary>
    private const int MaxCandidates = 100;

    private const int MaxNameComparisons = 1_000_000;

    private readonly List<ParsedCertificate> _path = [];
    private int _candidates;
    private long _nameComparisons;
    private string? _pathError;
    private string? _hint;

    /// <summary>The path that was found, from the leaf to the trust anchor.</summary>
    public IReadOnlyList<ParsedCertificate> Path => _path;

    /// <summary>Returns null if there is a valid path; otherwise the reason, in Go's wording.</summary>
    public string? Build(ParsedCertificate leaf)
    {
        if (leaf.GetError(now) is { } error)
        {
            return error;
        }

        _path.Add(leaf);
        bool isAnchor = anchors(leaf.Subject)
            .Any(anchor => anchor.Certificate.RawDataMemory.Span.SequenceEqual(leaf.Certificate.RawDataMemory.Span));
        bool isFound = isAnchor ? IsPathValid() : TryExtend();
        return isFound ? null : _pathError ?? UnknownAuthority + _hint;
    }

    /// <summary>
    /// Ranks a possible issuer by how well its key identifier matches; lower is better. Key identifiers are only hints, so they
    /// decide the order of the candidates but exclude none.
    /// </summary>
    private static int Rank(ParsedCertificate child, ParsedCertificate issuer) => (child.IssuerKeyId, issuer.KeyId) switch
    {
        var (wanted, found) when wanted == found => 0,
        ("", _) or (_, "") => 1,
        _ => 2,
    };

    private bool TryExtend()
    {
        string name = _path[^1].Issuer;
        return TryIssuers(anchors(name), areAnchors: true)
            || TryIssuers(intermediates.Where(each => each.Subject == name), areAnchors: false);
    }

    private bool TryIssuers(IEnumerable<ParsedCertificate> issuers, bool areAnchors)
    {
        ParsedCertificate child = _path[^1];
        foreach (ParsedCertificate issuer in issuers.Where(each => !_path.Exists(each.IsSameEntity))
            .OrderBy(each => Rank(child, each)))
        {
            if (++_candidates > MaxCandidates)
            {
                _pathError ??= "signature check attempts limit reached while verifying certificate chain";
                return false;
            }

            string? error = issuer.GetIssuerError(areAnchors, _path.Count - 1) ?? issuer.GetError(now)
                ?? CertificateSignature.GetError(child.Certificate, issuer, OpenSsl.IsAvailable);
            if (error is not null)
            {
                _hint ??= $" (possibly because of \"x509: {error}\" while trying to verify candidate authority certificate "
                    + $"\"{issuer.Certificate.GetNameInfo(X509NameType.SimpleName, forIssuer: false)}\")";
                continue;
            }

            _path.Add(issuer);
            if (areAnchors ? IsPathValid() : TryExtend())
            {
                return true;
            }

            _path.RemoveAt(_path.Count - 1);
        }

        return false;
    }

    /// <summary>Applies the rules for a whole path, once it has reached a trust anchor.</summary>
    private bool IsPathValid()
    {
        string? error = GetNameError();
        error ??= _path.TrueForAll(each => each.Allows(usage)) ? null : "certificate specifies an incompatible key usage";
        error ??= CertificatePolicies.AreValid(
            [.. _path.SkipLast(1).Reverse().Select(each => (each.Policies, each.Subject == each.Issuer))])
            ? null : "no valid chains built: invalid policies";
        _pathError ??= error;
        return error is null;
    }

    /// <summary>
    /// A client logs in by a URI in its common name as well as by one in its alternative names. Unless both are constrained, a CA
    /// for one domain can name the users of any other.
    /// </summary>
    private GeneralName[] UriInCommonName() => usage == CertificateTrust.ClientUsage
        && SubjectAttribute.OrNull(_path[0].Certificate, SubjectAttribute.CommonName) is { } name
        && name.Contains("://", StringComparison.Ordinal) ? [new GeneralName(GeneralName.Uri, Encoding.UTF8.GetBytes(name))] : [];

    private string? GetNameError()
    {
        for (int index = 1; index < _path.Count; index++)
        {
            if (_path[index].Constraints is not { } constraints)
            {
                continue;
            }

            foreach (GeneralName name in _path.Take(index).SelectMany(each => each.Names)
                .Concat(constraints.RestrictsUris ? UriInCommonName() : []))
            {
                _nameComparisons += constraints.Count;
                if ((_nameComparisons > MaxNameComparisons ? "too many constraints" : constraints.GetError(name)) is { } error)
                {
                    return $"a root or intermediate certificate is not authorized to sign for this name: {error}";
                }
            }
        }

        return null;
    }
}
