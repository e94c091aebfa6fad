using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;

namespace Quorate.Backup.Offline;

/// <summary>
/// Checks whether a given version of etcd would start on a data directory, and see the same members there (spec 05 §6).
/// </summary>
internal static class TargetVersionCheck
{
    /// <summary>Returns each reason why the target version must not be started on the directory, with its remedy.</summary>
    /// <param name="current">The version of the directory's cluster.</param>
    public static IEnumerable<string> FindObstacles(DirectoryReport report, Version current, Version target)
    {
        const string Remedy = "start the member with its current version, write some keys, and stop it when its log says "
            + "\"saved snapshot to disk\" (--snapshot-count=100 makes that soon)";
        if (target < current)
        {
            yield return $"it refuses a cluster of the newer version {current.ToString(2)}: "
                + $"run `etcdctl downgrade enable {target.ToString(2)}` first";
        }

        if (target.Minor > current.Minor + 1)
        {
            yield return $"a cluster is upgraded one minor version at a time: go to 3.{current.Minor + 1} first";
        }

        if (target.Minor >= 7 && report.OldEntries > 0)
        {
            yield return $"its log has {report.OldEntries} entries in a form that 3.7 cannot read: {Remedy}";
        }

        if (target.Minor <= 6 && report.LostSnapshotFile is { } lost)
        {
            yield return $"{StartRefusals.DescribeLoss(lost)}: put it back, or run the member with Quorate until its log says "
                + "\"saved snapshot to disk\" (--snapshot-count=100 makes that soon)";
        }

        if (target.Minor == 6 && report.Stored.HasV2Keys)
        {
            yield return "it refuses keys of the v2 API, which the newest snapshot or the log has: delete them with the "
                + $"current version; then {Remedy}";
        }
        else if (target.Minor == 6 && report.OldRequests > 0)
        {
            yield return $"its log has {report.OldRequests} requests of the v2 API, at which 3.6 stops: {Remedy}";
        }
        else if (target.Minor >= 7 && report.Stored.HasV2Keys)
        {
            yield return "it would destroy the keys of the v2 API: copy what you need and delete them with the current version";
        }

        ClusterMember[] extra = [.. report.Stored.ListedMembers.Where(member => !report.Cluster.Members.ContainsKey(member.Id))];
        ClusterMember[] missing = [.. report.Cluster.Sorted.Where(member =>
            report.Stored.ListedMembers.All(stored => stored.Id != member.Id))];
        if (target.Minor >= 6 && extra.Length > 0)
        {
            yield return $"it would see members that are gone: {string.Join(", ", extra.Select(member => member.HexId))}; "
                + "start the member once with etcd 3.5.26 or later, or with Quorate, which removes them";
        }

        if (target.Minor >= 6 && missing.Length > 0 && report.DatabaseIndex >= report.LastIndex)
        {
            yield return $"it would not see the members {string.Join(", ", missing.Select(member => member.HexId))}";
        }
    }
}
