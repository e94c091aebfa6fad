using System.Text;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Running;

/// <summary>The version of a member's database format (spec 04 §10.3).</summary>
internal static class StorageVersion
{
    /// <summary>
    /// Returns the version that is stored in the database. If none is stored yet, it returns the cluster version, which the
    /// stored one follows. The result is empty if that is unknown or below 3.6, because earlier databases have no version.
    /// </summary>
    public static string Of(Member member)
    {
        if (member.Backend.ReadMeta(MetaKeys.StorageVersion) is { Length: > 0 } stored)
        {
            return Encoding.ASCII.GetString(stored);
        }

        return member.Cluster.Version is { } version && version >= new Version(3, 6) ? $"{version.ToString(2)}.0" : "";
    }
}
