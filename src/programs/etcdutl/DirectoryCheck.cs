using Quorate.CommandLine;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Etcdutl;

/// <summary>check: whether a version of etcd, or Quorate, starts on a directory and sees the same members (spec 05 §6).</summary>
internal static class DirectoryCheck
{
    private static readonly Version s_newest = new(3, 7);

    public static void Flags(FlagSet flags) => flags
        .Add("wal-dir", FlagSet.Kind.Text, "", "Path to the WAL directory, if it is not in the data directory")
        .Add("target-version", FlagSet.Kind.Text, "",
        "etcd version to check for, such as 3.6; the one after the cluster's if none is given");

    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("check requires exactly one argument, the data directory of a member");
        }

        DirectoryReport report = Survivors.Read(context.Arguments[0], context.Flags.Text("wal-dir"),
            context.Flags.Duration("timeout"));
        Version current = report.Cluster.Version ?? report.StorageVersion ?? new Version(3, 5);
        string asked = context.Flags.Text("target-version");
        Version? target = asked.Length > 0 ? EtcdVersion.ParseMinor(asked) : current < s_newest
            ? new Version(3, current.Minor + 1) : s_newest;
        if (target is null || target < new Version(3, 4) || target > s_newest)
        {
            throw CommandException.BadArguments($"target version {GoText.Quote(asked)} must be one of 3.4, 3.5, 3.6, 3.7");
        }

        Console.Out.WriteLine(Survivors.Describe(report));
        Console.Out.WriteLine($"Its cluster has version {current.ToString(2)} and {report.Cluster.Members.Count} members:");
        foreach (ClusterMember member in report.Cluster.Sorted)
        {
            Console.Out.WriteLine($"  {member.HexId} {(member.IsStarted ? member.Name : "(not started)")} {string.Join(',', member.PeerUrls)}{(member.IsLearner ? " learner" : "")}");
        }

        string[] faults = [.. Faults(report, current, target)];
        Console.Out.WriteLine($"Quorate starts on it, with --compat-version {(current > s_newest ? s_newest : current).ToString(2)} or later, and sees these members.");
        Console.Out.WriteLine(faults.Length == 0 ? $"etcd {target.ToString(2)} starts on it, and sees these members."
            : $"etcd {target.ToString(2)} must not be started on it:\n{string.Concat(faults.Select(fault => $"  - {fault}\n"))}".TrimEnd('\n'));
        return faults.Length == 0 ? ExitCodes.Success : ExitCodes.Error;
    }

    private static IEnumerable<string> Faults(DirectoryReport report, Version current, Version target)
    {
        const string Remedy = "start the member with its present version, write some keys, and stop it when its log says \"saved snapshot to disk\" "
            + "(--snapshot-count=100 makes that soon)";
        if (target < current)
        {
            yield return $"it refuses a cluster of the newer version {current.ToString(2)}: run `etcdctl downgrade enable {target.ToString(2)}` first";
        }

        if (target.Minor > current.Minor + 1)
        {
            yield return $"a cluster is updated one minor version at a time: go to 3.{current.Minor + 1} first";
        }

        if (target.Minor >= 7 && report.OldEntries > 0)
        {
            yield return $"its log has {report.OldEntries} entries in a form that 3.7 cannot read: {Remedy}";
        }

        if (target.Minor == 6 && report.HasOldKeys)
        {
            yield return "it refuses keys of the API v2, which the newest snapshot has: delete them with the present version";
        }

        ClusterMember[] extra = [.. report.StoredMembers.Where(member => !report.Cluster.Members.ContainsKey(member.Id))];
        ClusterMember[] missing = [.. report.Cluster.Sorted.Where(member =>
            report.StoredMembers.All(stored => stored.Id != member.Id))];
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
