using Quorate.Storage.Files;

namespace Quorate.Replication.Membership;

/// <summary>
/// What a data directory records beside its log and its database, and what etcd ignores. Each fact stays in the file in which
/// earlier releases read and write it, so that it holds across a rollback. docs/reference/data-directory.md describes them all.
/// </summary>
internal sealed class MemberRecord(IFileSystem files, string dataDirectory)
{
    public string Directory { get; } = $"{dataDirectory}/member";

    public LineageFile Lineage => new(files, Directory);

    public MarkerFile Divergence => new(files, Directory, "diverged");

    /// <summary>The URL, the address and a description of the cluster to which this member has given way.</summary>
    public MarkerFile Rival => new(files, Directory, "other-cluster");

    /// <summary>The cluster version at the first start, and a random mark that tells this directory from earlier ones.</summary>
    public MarkerFile Joined => new(files, Directory, "joined-version");

    public MarkerFile Address => new(files, Directory, "joined-address");

    public MarkerFile Names => new(files, Directory, "joined-names");

    public MarkerFile Claim => new(files, Directory, "joining");

    public MarkerFile Spare => new(files, Directory, "spare");

    public MarkerFile FormerVoters => new(files, Directory, "former-voters");

    public MarkerFile LastStart => new(files, Directory, "last-start");

    public MarkerFile HadSecret => new(files, Directory, "had-cluster-secret");

    /// <summary>Exists if the member has ignored v2 keys while it served. To refuse its next start would save no data.</summary>
    public MarkerFile V2Loss => new(files, Directory, "v2-ignored");
}
