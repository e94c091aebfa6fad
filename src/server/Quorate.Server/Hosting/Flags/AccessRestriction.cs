using Quorate.Diagnostics.Text;

namespace Quorate.Server.Hosting.Flags;

/// <summary>
/// A setting that restricts access to a member. Other settings may be ignored with a warning, but ignoring one of these would let
/// in callers whom the operator wants to keep out.
/// </summary>
/// <param name="Holds">Whether a member with the given flags has this restriction, or one that takes its place.</param>
internal sealed record AccessRestriction(FlagDefinition Flag, Func<ServerFlags, bool> Holds)
{
    public static IReadOnlyList<AccessRestriction> All { get; } =
    [
        Of(tls => tls.Secret.File),
        Of(tls => tls.ClientCertAuth, tls => tls.AsksForClientCertificate),
        Of(tls => tls.PeerClientCertAuth, tls => tls.AsksForPeerCertificate),
        Of(tls => tls.TrustedCaFile, tls => tls.Secret.IsUsed),
        Of(tls => tls.PeerTrustedCaFile, tls => tls.Secret.IsUsed),
        Of(tls => tls.ExternalCaFile),
        Of(tls => tls.ClientCrlFile),
        Of(tls => tls.PeerCrlFile),
        Of(tls => tls.ClientCertAllowedCn, tls => tls.Secret.IsUsed || Has(tls.ClientCertAllowedHostname)),
        Of(tls => tls.ClientCertAllowedHostname, tls => tls.Secret.IsUsed || Has(tls.ClientCertAllowedCn)),
        Of(tls => tls.PeerCertAllowedCn, tls => tls.Secret.IsUsed || Has(tls.PeerCertAllowedHostname)),
        Of(tls => tls.PeerCertAllowedHostname, tls => tls.Secret.IsUsed || Has(tls.PeerCertAllowedCn)),
        OfCertificate(tls => tls.CertFile, tls => tls.AutoTls),
        OfCertificate(tls => tls.PeerCertFile, tls => tls.PeerAutoTls),
        Of(tls => tls.CipherSuites, tls => tls.TlsMinVersion.Value == "TLS1.3"),
        new(Security.TlsMinVersion.Definition, flags => flags.Security.TlsMinVersion.Value == "TLS1.3"),
        new(Security.Cors.Definition, flags => !flags.Security.Cors.Value.Contains("*")),
        new(Security.HostWhitelist.Definition, flags => !flags.Security.HostWhitelist.Value.Contains("*")),
        new(Security.Console.Definition,
            flags => !FlagValueParser.ToBoolean(flags.Security.Console.Value) || !flags.Member.EnableGrpcGateway.Value),
        new(ServerFlags.Defaults.Member.EnableGrpcGateway.Definition, flags => !flags.Member.EnableGrpcGateway.Value),
    ];

    /// <summary>Says where the setting belongs in a configuration file.</summary>
    public string Place => Flag.FileKey!.Split('.') is [var section, var key]
        ? $"{key} in the section {section}"
        : $"{Flag.FileKey} at the top level";

    private static SecurityFlags Security => ServerFlags.Defaults.Security;

    /// <summary>
    /// Returns the restrictions that a key of a configuration file may be meant to set, whatever its section and punctuation,
    /// and with a typing mistake.
    /// </summary>
    /// <param name="sections">The names of the sections around the key, which decide between clients and peers.</param>
    public static IEnumerable<AccessRestriction> MeantBy(string sections, string key)
    {
        // Old releases of etcd had the key ca-file. In a foreign section, it means something else.
        string name = Stem(key) is "ca" && (sections.Length == 0 || sections.Contains("security", StringComparison.Ordinal))
            ? "trustedca" : Correct(Stem(key));
        AccessRestriction[] found = [.. All.Where(each => StemsOf(each.Flag).Contains(name))];
        return found.Where(each => found.Length == 1 || IsOfPeers(each.Flag.Name) == IsOfPeers(sections));

        static bool IsOfPeers(string text) => text.Contains("peer", StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>
    /// Whether a key or variable has the words "external" and "CA", as external-trusted-ca-file does. That is weaker evidence
    /// than <see cref="MeantBy"/> gives.
    /// </summary>
    public static bool SuggestsExternalCas(string name)
    {
        string[] words = name.ToLowerInvariant().Split('-', '_', '.');
        return words.Any(word => word == "ext" || (word.StartsWith('e') && EditDistance.Between(word, "external") <= 2))
            && words.Any(word => word is "ca" or "cas" or "cafile" or "cacert" or "cacerts");
    }

    /// <summary>Whether a value that is not used asks for this restriction, and the flags in effect lack it.</summary>
    public bool IsLost(string ignored, ServerFlags effective)
    {
        // Sample files list many settings with empty values. But an empty secret is probably a variable that was not set.
        bool isWanted = Flag == Security.Secret.File.Definition
            || (ignored.Length > 0 && Holds(new ServerFlags(new Dictionary<string, string> { [Flag.Name] = ignored })));
        return isWanted && !Holds(effective);
    }

    /// <summary>Whether a flag is true, or has a text.</summary>
    public static bool Has(Flag flag) => flag is Flag<bool> on ? on.Value : flag.Text.Length > 0;

    /// <summary>Reduces a key to its letters, without "file" at the end.</summary>
    private static string Stem(string key) => string.Concat(key.ToLowerInvariant().Where(char.IsLetter)) switch
    {
        [.. var stem, 'f', 'i', 'l', 'e'] => stem,
        var letters => letters,
    };

    private static string[] StemsOf(FlagDefinition flag) => [Stem(flag.Name), Stem((flag.FileKey ?? flag.Name).Split('.')[^1])];

    /// <summary>
    /// Returns the stem of the flag that is one letter away, or two if it is long, or else the given one. Short stems are too
    /// near to other words, and so is "crl" to "url".
    /// </summary>
    private static string Correct(string stem) => ServerFlags.ByName.Values.SelectMany(StemsOf)
        .Where(known => known.Length >= 9 && known is not "clientcrl" && Math.Abs(known.Length - stem.Length) <= 2)
        .Select(known => (Stem: known, Distance: EditDistance.Between(stem, known)))
        .Where(each => each.Distance <= (each.Stem.Length < 12 ? 1 : 2)).OrderBy(each => each.Distance)
        .Select(each => each.Stem).FirstOrDefault(stem);

    private static AccessRestriction Of(Func<SecurityFlags, Flag> select, Func<SecurityFlags, bool>? isReplaced = null) =>
        new(select(Security).Definition, flags => Has(select(flags.Security)) || isReplaced?.Invoke(flags.Security) == true);

    /// <summary>
    /// A certificate decides whether --join chooses an https URL. Without --join the URLs decide, and one with https but without
    /// a certificate prevents the start anyway.
    /// </summary>
    private static AccessRestriction OfCertificate(Func<SecurityFlags, Flag> file, Func<SecurityFlags, Flag> generated) =>
        new(file(Security).Definition, flags => !flags.Clustering.Join.IsUsed || flags.Security.Secret.IsUsed
            || Has(file(flags.Security)) || Has(generated(flags.Security)));
}
