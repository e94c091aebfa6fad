using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Restore;
using Quorate.Backup.Stores;
using Quorate.CommandLine;
using Quorate.Tools;

namespace Quorate.Etcdutl.Commands;

/// <summary>
/// The command "backup restore": creates the data directory for a member of a new cluster, with the keys that the backup has for
/// a given revision or time.
/// </summary>
internal static class BackupRestoreCommand
{
    private static readonly Flag<string> s_dataDir = Flag.Text("data-dir", "",
        "Data directory to create, which must be missing or empty (required)").Required();
    private static readonly Flag<long> s_revision = Flag.Unsigned("revision", 0,
        "Revision to restore; without --revision and --time, the latest one. After an unaccepted wipe or restore of the cluster, "
        + "give one of them or --history");
    private static readonly Flag<DateTimeOffset?> s_time = Flag.Time("time",
        $"Point in time to restore, such as {TimeText.Examples}");
    private static readonly Flag<string> s_history = Flag.Text("history", "",
        "Backup series to restore from, such as history-0001. A backup starts a new series "
        + "whenever the cluster is wiped or restored; \"backup list\" shows them");
    private static readonly Flag<string> s_point = Flag.Text("point", "",
        "Token that gives all members of --initial-cluster identical data and revisions. If there are several members, run the "
        + "command once without it to get the token. It replaces --revision, --time, --history, --exact and --lease-ttl");
    private static readonly Flag<TimeSpan> s_leaseTtl = Flag.Text("lease-ttl", "1d",
        "TTL for restored leases whose original TTL is not in the backup")
        .Select(text => BackupRunCommand.ParseDays("lease-ttl", text));
    private static readonly Flag<bool> s_exact = Flag.Boolean("exact",
        "Start the new cluster at exactly the restored revision; you must then restart all clients of the old cluster. By "
        + "default, the revision is increased by billions, so that clients notice the restore");

    /// <summary>The flags whose values are already contained in the token that --point takes.</summary>
    private static readonly FlagSet.Flag[] s_inToken = [s_revision, s_time, s_history, s_exact, s_leaseTtl];

    public static void Flags(FlagSet flags) => BackupStoreFlags.Add(RestoreFlags.AddMember(flags)
        .Add(s_dataDir, s_revision, s_time, s_history, s_point, s_leaseTtl, s_exact));

    public static int Run(UtlContext context)
    {
        FlagSet flags = context.Flags;
        CheckArguments(context);
        var request = new RequestedRestorePoint
        {
            History = flags.IsSet(s_history) ? flags.Get(s_history) : null,
            Revision = flags.Get(s_revision),
            Time = flags.Get(s_time),
        };
        long leaseSeconds = (long)Math.Ceiling(flags.Get(s_leaseTtl).TotalSeconds);
        using IBackupStore store = BackupStoreFlags.Open(flags, context.Arguments[0]);
        var catalog = BackupCatalog.Load(store);
        NewCluster cluster = SnapshotRestoreCommand.ReadCluster(flags);
        RestorePoint? point = flags.IsSet(s_point) ? null : RestorePoint.Find(catalog, request);
        RestorePlan plan = point is null
            ? RestorePointToken.Parse(flags.Get(s_point), catalog)
            : BackupRestore.Plan(catalog, point, flags.Get(s_exact), DateTimeOffset.UtcNow, leaseSeconds);
        if (point is not null && plan.RaisedRevision > 0 && cluster.Members.Count > 1)
        {
            throw DemandPoint(context, point, plan);
        }

        string data = flags.Get(s_dataDir);
        BackupRestore.Result result;
        using (var target = RestoreDirectories.Claim(data, flags.IsSet(RestoreFlags.WalDir) ? flags.Get(RestoreFlags.WalDir)
            : null))
        using (var progress = new ConsoleProgress(line => UtlContext.Log.Info(line)))
        {
            result = BackupRestore.Run(catalog, plan, target, cluster, progress.Show);
        }

        string changed = result.Time is { } time ? $", last changed at {TimeText.Text(time)}," : "";
        Console.Out.WriteLine($"Restored revision {plan.Revision}{changed} to {data}, from the snapshot of revision "
            + $"{result.BaseRevision} in {FileNames.OfHistory(plan.History)} and the changes after it.");
        foreach (string note in (point?.Notes ?? []).Concat(result.Notes))
        {
            Console.Out.WriteLine(note);
        }

        Console.Out.WriteLine(plan.RaisedRevision > 0
            ? DescribeRaise(plan.RaisedRevision)
            : $"The current revision is {plan.Revision}, as it was. Later revisions will be reused: "
                + "restart every client of the old cluster, or it may keep values that are not there any more.");
        if (cluster.Members.Count > 1)
        {
            Console.Out.WriteLine(
                $"Restore each other member with this flag, or it gets another revision or data:\n  --point {result.Token}");
        }

        return ExitCodes.Success;
    }

    public static string DescribeRaise(long revision) => $"The current revision was raised to {revision}, and all before it is "
        + "marked as compacted: clients of the old cluster notice that, and read everything again.";

    /// <summary>
    /// The raised revision comes from the clock, so hosts that each chose their own would give one write different revisions.
    /// Members of Go etcd would not even notice.
    /// </summary>
    private static CommandException DemandPoint(UtlContext context, RestorePoint point, RestorePlan plan)
    {
        List<string> notes = [.. point.Notes];
        using var progress = new ConsoleProgress(line => UtlContext.Log.Info(line));
        string token = BackupRestore.Pin(point, plan, notes, progress.Show);
        string[] command =
        [
            "etcdutl", "backup", "restore", context.Arguments[0], "--point", token,
            .. context.Flags.ToArguments(context.Flags.All.Except([s_point, .. s_inToken])),
        ];
        return CommandException.BadArguments(string.Join('\n',
        [
            "a cluster of several members needs --point, or each host would choose another revision. Nothing was written.",
            .. notes,
            $"To restore revision {plan.Revision}, run this command on all hosts, with this same token on each. Change only "
                + "--name, --initial-advertise-peer-urls and the paths:",
            $"  {ShellCommandText.Format(command)}",
        ]));
    }

    private static void CheckArguments(UtlContext context)
    {
        FlagSet flags = context.Flags;
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("backup restore requires exactly one argument, the location of the backup");
        }

        if (flags.IsSet(s_revision) && flags.IsSet(s_time))
        {
            throw CommandException.BadArguments("give --revision or --time, not both");
        }

        if (flags.IsSet(s_point) && s_inToken.FirstOrDefault(flags.IsSet) is { } other)
        {
            throw CommandException.BadArguments($"--point already determines the state to restore: omit --{other.Name}");
        }

        if (flags.Get(s_dataDir).Length == 0)
        {
            throw CommandException.BadArguments("--data-dir is empty: name the directory to create");
        }
    }
}
