using Quorate.Storage.Files;

namespace Quorate.Replication.Membership;

/// <summary>
/// The small files that Quorate keeps in a data directory beside the log and the database. etcd ignores them. Each fact stays in
/// the file in which earlier releases read and write it, so that it survives a rollback to such a release.
/// docs/reference/data-directory.md describes them all.
/// </summary>
internal sealed class MemberMarkerFiles(IFileSystem files, string dataDirectory)
{
    public const string FlagWasSet = "--force-new-cluster was set at the last start";

    public string Directory { get; } = $"{dataDirectory}/member";

    public LineageFile Lineage => new(files, Directory);

    public MarkerFile Divergence => new(files, Directory, "diverged");

    /// <summary>Exists if the last start had --force-new-cluster, which then does not drop other members again.</summary>
    public MarkerFile Forced => new(files, Directory, "forced");

    /// <inheritdoc cref="RecordPeerWentOn"/>
    public bool HasPeerGoneOn => Forced.Read().Length > 1;

    /// <summary>Unlike the others, it is binary. <c>SimpleTokenFile</c> reads and writes it.</summary>
    public MarkerFile Tokens => new(files, Directory, "tokens");

    public MarkerFile SkippedEntry => new(files, Directory, "skipped-entry");

    /// <summary>
    /// Written when this member stops in favour of another cluster, and deleted when a later start is allowed. It holds three
    /// lines for each host of that cluster: its URL, its address, and a description of the cluster.
    /// </summary>
    public MarkerFile Rival => new(files, Directory, "other-cluster");

    /// <summary>
    /// Written for a member with --join. It holds the etcd version with which the member joined, and a random mark by which the
    /// running member notices that its directory was replaced.
    /// </summary>
    public MarkerFile Joined => new(files, Directory, "joined-version");

    /// <summary>The version in <see cref="Joined"/>; null if there is none.</summary>
    public Version? JoinedVersion => Joined.Read() is [string text, ..] ? EtcdVersion.ParseMinor(text) : null;

    public MarkerFile Address => new(files, Directory, "joined-address");

    public MarkerFile Names => new(files, Directory, "joined-names");

    public MarkerFile Claim => new(files, Directory, "joining");

    public MarkerFile Spare => new(files, Directory, "spare");

    public MarkerFile FormerVoters => new(files, Directory, "former-voters");

    public MarkerFile LastStart => new(files, Directory, "last-start");

    public MarkerFile HadSecret => new(files, Directory, "had-cluster-secret");

    /// <summary>
    /// Exists if the member has ignored keys of the v2 API while it was serving. Its next start is then not refused because of v2
    /// data, since that data is lost already.
    /// </summary>
    public MarkerFile V2Loss => new(files, Directory, "v2-ignored");

    /// <summary>
    /// A second line in <see cref="Forced"/> says that a peer has run without this member, and so may have been forced. A service
    /// manager repeats a start with the forgotten flag, which would otherwise succeed as soon as that peer restarts.
    /// </summary>
    public void RecordPeerWentOn() => Forced.Update(FlagWasSet, "a peer has run without this member since");

    public void RecordJoined(Version version, Random random) => Joined.Write(version.ToString(2), $"{random.NextInt64():x16}");
}
