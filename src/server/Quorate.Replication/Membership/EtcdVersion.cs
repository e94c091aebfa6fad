using Quorate.Protocol;

namespace Quorate.Replication.Membership;

/// <summary>The etcd versions that Quorate is compatible with.</summary>
internal static class EtcdVersion
{
    /// <summary>The etcd version whose behaviour Quorate has, unless --compat-version selects an older one.</summary>
    public const string Newest = EtcdReleases.Of37;

    /// <summary>Returns the full version to announce for a minor version from --compat-version.</summary>
    public static string FullFor(Version minor) => minor.Minor switch
    {
        4 => EtcdReleases.Of34,
        5 => EtcdReleases.Of35,
        6 => EtcdReleases.Of36,
        _ => Newest,
    };

    /// <summary>Parses the major and minor part of a version; returns null if the text is not a version.</summary>
    public static Version? ParseMinor(string text) =>
        Version.TryParse(text.Split('-')[0], out Version? version) ? new Version(version.Major, version.Minor) : null;

    /// <summary>Returns advice for a member that is too old for the version of its cluster.</summary>
    public static string RemedyFor(Version cluster) => cluster <= ParseMinor(Newest)
        ? $"start this member with --compat-version={cluster.ToString(2)} or higher"
        : $"Quorate does not speak etcd {cluster.ToString(2)}: first run `etcdctl downgrade enable {ParseMinor(Newest)}` "
            + $"while {cluster.ToString(2)} runs the cluster";
}
