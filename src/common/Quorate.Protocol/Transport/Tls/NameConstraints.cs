using System.Formats.Asn1;
using System.Net;
using System.Security.Cryptography;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// The names for which a CA may issue certificates (RFC 5280 §4.2.1.10). As in Go, they restrict only subject alternative names,
/// and not the subject.
/// </summary>
internal sealed class NameConstraints
{
    private readonly List<GeneralName> _permitted;
    private readonly List<GeneralName> _excluded;

    public NameConstraints(byte[] extension)
    {
        AsnReader lists = new AsnReader(extension, AsnEncodingRules.DER).ReadSequence();
        _permitted = ReadSubtrees(lists, 0);
        _excluded = ReadSubtrees(lists, 1);
        lists.ThrowIfNotEmpty();
        if (Count == 0)
        {
            throw new CryptographicException("empty name constraints extension");
        }
    }

    public int Count => _permitted.Count + _excluded.Count;

    /// <summary>Whether some constraints are of a kind that is not evaluated.</summary>
    public bool HasOtherKinds => _permitted.Concat(_excluded).Any(constraint => constraint.Kind == GeneralName.Other);

    public bool RestrictsUris => _permitted.Concat(_excluded).Any(constraint => constraint.Kind == GeneralName.Uri);

    /// <summary>Returns why a name is not allowed; null if it is.</summary>
    public string? GetError(GeneralName name)
    {
        if (DomainOf(name) is not { } domain)
        {
            return $"{name.Describe()} cannot be matched against constraints";
        }

        if (_excluded.Exists(each => each.Kind == name.Kind && (Covers(each, name, domain) || Reaches(name, each))))
        {
            return $"{name.Describe()} is excluded by a constraint";
        }

        List<GeneralName> permitted = _permitted.FindAll(each => each.Kind == name.Kind);
        return permitted.Count == 0 || permitted.Exists(each => Covers(each, name, domain)) ? null
            : $"{name.Describe()} is not permitted by any constraint";
    }

    private static List<GeneralName> ReadSubtrees(AsnReader lists, int number)
    {
        List<GeneralName> found = [];
        var tag = new Asn1Tag(TagClass.ContextSpecific, number, isConstructed: true);
        if (lists.HasData && lists.PeekTag() == tag)
        {
            for (AsnReader subtrees = lists.ReadSequence(tag); subtrees.HasData;)
            {
                GeneralName constraint = GeneralName.Read(subtrees.ReadSequence());
                found.Add(IsWellFormed(constraint) ? constraint : throw new CryptographicException("malformed name constraint"));
            }
        }

        return found;
    }

    private static bool IsWellFormed(GeneralName constraint) => constraint.Kind switch
    {
        GeneralName.Address => constraint.Value.Length is 8 or 32 && IsMask(constraint.Value.AsSpan(constraint.Value.Length / 2)),
        GeneralName.Email when constraint.Text.Contains('@', StringComparison.Ordinal) => DomainOf(constraint) is not null,
        _ => IsDomain(constraint.Text.StartsWith('.') ? constraint.Text[1..] : constraint.Text),
    };

    /// <summary>Whether the bytes are a valid network mask: any number of one bits, followed only by zero bits.</summary>
    private static bool IsMask(ReadOnlySpan<byte> mask) => mask.TrimStart(byte.MaxValue).TrimEnd(byte.MinValue)
        is [] or [0x80 or 0xc0 or 0xe0 or 0xf0 or 0xf8 or 0xfc or 0xfe];

    /// <summary>Whether a text is empty, or consists of labels that are printable and not empty.</summary>
    public static bool IsDomain(string text) =>
        text.Length == 0 || (!text.AsSpan().ContainsAnyExceptInRange('!', '~') && !text.Split('.').Contains(""));

    /// <summary>
    /// Returns the domain of a DNS name, an email address or a URI; null if it is missing or malformed. For an IP address, it
    /// returns an empty text.
    /// </summary>
    private static string? DomainOf(GeneralName name)
    {
        string? domain = name.Kind switch
        {
            GeneralName.Address => "",
            GeneralName.Dns => name.Text,
            GeneralName.Email when name.Text.LastIndexOf('@') is > 0 and var at => name.Text[(at + 1)..],
            GeneralName.Uri when name.Text.Contains("://", StringComparison.Ordinal)
                && Uri.TryCreate(name.Text, UriKind.Absolute, out Uri? uri)
                && uri is { Host.Length: > 0, HostNameType: not (UriHostNameType.IPv4 or UriHostNameType.IPv6) } => uri.Host,
            _ => null,
        };
        return domain is not null && IsDomain(domain) ? domain : null;
    }

    private static bool Covers(GeneralName constraint, GeneralName name, string domain)
    {
        if (name.Kind == GeneralName.Address)
        {
            byte[] address = name.Value, range = constraint.Value;
            return range.Length == 2 * address.Length
                && Enumerable.Range(0, address.Length).All(at => ((address[at] ^ range[at]) & range[address.Length + at]) == 0);
        }

        string text = constraint.Text;
        if (name.Kind == GeneralName.Email && text.LastIndexOf('@') is >= 0 and var local)
        {
            return domain.Equals(text[(local + 1)..], StringComparison.OrdinalIgnoreCase)
                && Unquote(name.Text[..^(domain.Length + 1)]) == Unquote(text[..local]);
        }

        // A constraint with a leading dot covers only subdomains, and an empty one covers everything.
        return domain.EndsWith(text, StringComparison.OrdinalIgnoreCase)
            && (text is "" or ['.', ..] || domain.Length == text.Length || domain[^(text.Length + 1)] == '.');
    }

    private static string Unquote(string mailbox) => mailbox.Trim('"').Replace("\\", "", StringComparison.Ordinal);

    /// <summary>
    /// Whether a name would match an excluded host in another form: *.example.org matches host.example.org, and ::ffff:10.0.0.1
    /// matches 10.0.0.1. Go accepts the latter, which lets a CA evade its constraint.
    /// </summary>
    private static bool Reaches(GeneralName name, GeneralName excluded) => name.Kind switch
    {
        GeneralName.Dns => CertificateNames.Match(name.Text, excluded.Text),
        GeneralName.Address when new IPAddress(name.Value).IsIPv4MappedToIPv6 =>
            Covers(excluded, new GeneralName(name.Kind, name.Value[^4..]), ""),
        _ => false,
    };
}
