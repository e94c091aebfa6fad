using System.Text;
using Quorate.Server.Replication;
using Quorate.Storage.Schema;

namespace Quorate.Replication;

/// <summary>The version of a member's database format (spec 04 §10.3).</summary>
internal static class StorageVersion
{
    /// <summary>
    /// Returns the stored version; empty for a database from before 3.6. It follows the cluster version, so until the database is
    /// first committed, the result is derived from that.
    /// </summary>
    public static string Of(IMember member)
    {
        if (member.Backend.ReadMeta(MetaKeys.StorageVersion) is { Length: > 0 } stored)
        {
            return Encoding.ASCII.GetString(stored);
        }

        return member.Cluster.Version is { } version && version >= new Version(3, 6) ? $"{version.ToString(2)}.0" : "";
    }
}
