using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Transport.Issuing;

/// <summary>The CAs of a cluster with their keys: one for the peer port, and one for both ends of the client port.</summary>
/// <param name="family">A random name that stays the same through all rotations. It is not confidential.</param>
/// <param name="generation">1 for a new secret, and one more after each rotation.</param>
/// <param name="externalChanged">
/// When the external client CAs were last changed, in seconds since 1970; 0 if never. It grows with each change.
/// </param>
internal sealed class ClusterSecret(string family, int generation, CertificateAuthority peers, CertificateAuthority clients,
    long externalChanged = 0)
{
    private const string Kind = "cluster secret";
    private const string FamilySection = "family";
    private const string GenerationSection = "generation";
    private const string ExternalChangedSection = "external-changed";
    private const string PeerSection = "peer-ca";
    private const string ClientSection = "client-ca";
    private const int NameLength = 12;

    public string Family => family;

    public int Generation => generation;

    public long ExternalChanged => externalChanged;

    public CertificateAuthority Peers => peers;

    public CertificateAuthority Clients => clients;

    /// <summary>
    /// A short hash that distinguishes two secrets of the same generation, which exist if one secret was rotated twice
    /// independently.
    /// </summary>
    public string Fingerprint => FingerprintOf(peers.Certificate);

    /// <summary>
    /// Whether the secret still trusts previous CAs: those from before a rotation, or those that a running cluster used before it
    /// got a secret.
    /// </summary>
    public bool TrustsPrevious => peers.Previous.Count + clients.Previous.Count > 0;

    private int OldestTrusted => TrustsPrevious ? generation - 1 : generation;

    public static string FingerprintOf(X509Certificate2 ca) =>
        ca.GetCertHashString(HashAlgorithmName.SHA256)[..NameLength].ToLowerInvariant();

    /// <summary>Whether a distinguished name is that of a CA of some cluster secret.</summary>
    public static bool IsNameOfCa(string name) => name.Split(' ') is ["CN=Quorate", "peer" or "client", "CA", _];

    /// <summary>Creates a secret, which also trusts the given CAs of a running cluster until they are retired.</summary>
    public static ClusterSecret Create(DateTimeOffset now, TimeSpan lifetime, X509Certificate2Collection peerCas,
        X509Certificate2Collection clientCas) => new(CreateName(), 1,
        CertificateAuthority.Create(NameCa("peer"), now, lifetime, peerCas),
        CertificateAuthority.Create(NameCa("client"), now, lifetime, clientCas));

    /// <summary>
    /// Opens a secret file that is reloaded when it changes, so that rotations take effect. A replacement is refused if it is
    /// another cluster's secret, or an older one that would bring back retired CAs or undo a change of the external ones.
    /// </summary>
    /// <exception cref="IOException">The file is unreadable or invalid.</exception>
    public static ReloadingFile<ClusterSecret> Open(string path) => new(path, (content, last) =>
    {
        ClusterSecret secret = Parse(new SectionedPemFile(path, content, Kind));
        return last is not null && secret.DescribeRelapse(last) is { } what
            ? throw new PemException($"{path} now holds {what}, which takes effect only at a restart") : secret;
    });

    /// <summary>Returns the next secret, which has new keys and still trusts the CAs of this one.</summary>
    public ClusterSecret Rotate(DateTimeOffset now, TimeSpan lifetime) => new(family, generation + 1,
        CertificateAuthority.Create(NameCa("peer"), now, lifetime, [peers.Certificate], signer: peers),
        CertificateAuthority.Create(NameCa("client"), now, lifetime, [clients.Certificate], signer: clients), externalChanged);

    /// <summary>Returns this secret without its previous CAs.</summary>
    public ClusterSecret Retire() => new(family, generation, peers.WithoutPrevious(), clients.WithoutPrevious(), externalChanged);

    /// <summary>Returns this secret with other external CAs, which verify the callers of the client port.</summary>
    public ClusterSecret WithExternal(X509Certificate2Collection cas, DateTimeOffset now) =>
        new(family, generation, peers, clients.WithExternal(cas), Math.Max(now.ToUnixTimeSeconds(), externalChanged + 1));

    /// <summary>Returns the content of the file, with the private keys.</summary>
    public string Export() => SectionedPemFile.Write(Kind, "Whoever can read this file controls the cluster.",
    [
        (FamilySection, family), (GenerationSection, generation.ToString(CultureInfo.InvariantCulture)),
        (ExternalChangedSection, externalChanged.ToString("#", CultureInfo.InvariantCulture)),
        .. peers.ToSections(PeerSection), .. clients.ToSections(ClientSection),
    ]);

    private static ClusterSecret Parse(SectionedPemFile file) => new(
        file.Text(FamilySection) is { Length: NameLength } name ? name : throw file.Damaged(FamilySection),
        int.TryParse(file.Text(GenerationSection), CultureInfo.InvariantCulture, out int number) && number > 0 ? number
            : throw file.Damaged(GenerationSection),
        CertificateAuthority.Read(file, PeerSection), CertificateAuthority.Read(file, ClientSection),
        long.TryParse($"0{file.Text(ExternalChangedSection)}", CultureInfo.InvariantCulture, out long changed) ? changed
            : throw file.Damaged(ExternalChangedSection));

    private static string CreateName() => RandomNumberGenerator.GetHexString(NameLength, lowercase: true);

    /// <summary>
    /// Returns a unique name for a new CA, because some TLS libraries try only one of several issuers with the same name.
    /// </summary>
    private static string NameCa(string port) => $"Quorate {port} CA {CreateName()}";

    /// <summary>Says what this secret is if it must not replace the one in use; otherwise returns null.</summary>
    private string? DescribeRelapse(ClusterSecret last) => this switch
    {
        _ when family != last.Family => "the secret of another cluster",
        _ when OldestTrusted < last.OldestTrusted => "an older secret with retired CAs",
        _ when externalChanged < last.ExternalChanged => "a secret without the last change of the external client CAs (an old "
            + "copy; repeat the last `etcdctl cluster secret trust` or `distrust`)",
        _ => null,
    };
}
