using Quorate.Auth;
using Quorate.Backup.Offline;
using Quorate.CommandLine;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Rules;

namespace Quorate.Etcdutl.Commands;

/// <summary>
/// The command "check": reports whether a given version of etcd, and Quorate, would start on a data directory and read the
/// correct list of members from it (spec 05 §6).
/// </summary>
internal static class CheckCommand
{
    private static readonly Flag<string> s_walDir = Flag.Text("wal-dir", "",
        "Directory of the write-ahead log, if it is not in the data directory");
    private static readonly Flag<string> s_targetVersion = Flag.Text("target-version", "",
        "etcd version with which the data directory must be compatible, such as 3.6; by default, the next minor version after "
        + "the cluster's current version, but at most 3.7").Suggest("3.5", "3.6", "3.7");

    private static readonly Version s_newest = new(3, 7);

    public static void Flags(FlagSet flags) => flags.Add(s_walDir, s_targetVersion);

    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("check requires exactly one argument, the data directory of a member");
        }

        DirectoryReport report = DataDirectoryReader.Read(context.Arguments[0], context.Flags.Get(s_walDir), context.Timeout);
        Version current = report.Cluster.Version ?? report.Stored.Version.Storage ?? new Version(3, 5);
        string asked = context.Flags.Get(s_targetVersion);
        Version next = current < s_newest ? new Version(3, current.Minor + 1) : s_newest;
        Version? target = asked.Length > 0 ? EtcdVersion.ParseMinor(asked) : next;
        if (target is null || target < new Version(3, 4) || target > s_newest)
        {
            throw CommandException.BadArguments($"target version {GoText.Quote(asked)} must be one of 3.4, 3.5, 3.6, 3.7");
        }

        Console.Out.WriteLine(RecoveryFindings.Describe(report));
        Console.Out.WriteLine($"Its cluster has version {current.ToString(2)} and {report.Cluster.Members.Count} members:");
        foreach (ClusterMember member in report.Cluster.Sorted)
        {
            string name = member.IsStarted ? member.Name : "(not started)";
            string role = member.IsLearner ? " learner" : "";
            Console.Out.WriteLine($"  {member.HexId} {name} {string.Join(',', member.PeerUrls)}{role}");
        }

        if (report.RolesWithEmptyKey.Count > 0)
        {
            Console.Out.WriteLine($"{EmptyKeyGrants.Describe(report.RolesWithEmptyKey)}.");
        }

        string[] obstacles = [.. TargetVersionCheck.FindObstacles(report, current, target)];
        Console.Out.WriteLine(report switch
        {
            { BrokenRule: StartRefusal.V2Keys } =>
                $"Quorate refuses it, because it has data of the v2 API: {V2DataDetector.Remedy}.",
            { Refusal: { } refusal } => $"Quorate refuses it: {refusal.Explanation}.",
            _ => $"Quorate starts on it, with --compat-version {current.ToString(2)} or later, and sees these members.",
        });
        if (obstacles.Length == 0)
        {
            Console.Out.WriteLine($"etcd {target.ToString(2)} starts on it, and sees these members.");

            // A flag of the member overrides the refusal of v2 data.
            return report.Refusal is null || report.BrokenRule == StartRefusal.V2Keys ? ExitCodes.Success : ExitCodes.Error;
        }

        Console.Out.WriteLine($"etcd {target.ToString(2)} must not be started on it:");
        foreach (string obstacle in obstacles)
        {
            Console.Out.WriteLine($"  - {obstacle}");
        }

        return ExitCodes.Error;
    }
}
