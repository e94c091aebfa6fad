using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Restore;
using Quorate.Backup.Stores;
using Quorate.CommandLine;

namespace Quorate.Etcdutl.Commands;

/// <summary>backup restore: the data directory of a member of a new cluster, with the keys of one moment.</summary>
internal static class BackupRestoreCommand
{
    /// <summary>The flags whose effect the token of --point includes.</summary>
    private static readonly string[] s_inToken = ["revision", "time", "history", "exact", "lease-ttl"];

    public static void Flags(FlagSet flags) => StoreFlags.Add(RestoreFlags.AddMember(flags)
        .Add("data-dir", FlagSet.Kind.Text, "", "Data directory to create, which must be missing or empty (required)")
        .Add("revision", FlagSet.Kind.Unsigned, "0", "Revision to restore; without --revision and --time, the latest one")
        .Add("time", FlagSet.Kind.Text, "", $"Point in time to restore, such as {Moments.Examples}")
        .Add("history", FlagSet.Kind.Text, "",
            "Backup series to restore from, such as history-0001. A backup starts a new series "
            + "whenever the cluster is wiped or restored; \"backup list\" shows them")
        .Add("point", FlagSet.Kind.Text, "",
            "Token that this command printed when it restored the first member. Pass it when restoring the other members, so "
            + "that all members get identical data")
        .Add("lease-ttl", FlagSet.Kind.Text, "1d", "TTL for restored leases whose original TTL is not in the backup")
        .Add("exact", FlagSet.Kind.Boolean, "false",
            "Start the new cluster at exactly the restored revision; you must then restart all clients of the old cluster. By "
            + "default, the revision is increased by at least a billion, so that clients notice the restore"));

    public static int Run(UtlContext context)
    {
        FlagSet flags = context.Flags;
        CheckArguments(context);
        var request = new RestoreRequest
        {
            History = flags.IsSet("history") ? flags.Text("history") : null,
            Revision = flags.Integer("revision"),
            Time = flags.IsSet("time") ? Moments.Parse("time", flags.Text("time"), TimeProvider.System) : null,
        };
        long leaseSeconds = (long)Math.Ceiling(BackupRunCommand.ParseDays("lease-ttl", flags.Text("lease-ttl")).TotalSeconds);
        using IBackupStore store = StoreFlags.Open(flags, context.Arguments[0]);
        var catalog = BackupCatalog.Load(store);
        NewCluster cluster = SnapshotRestoreCommand.ReadCluster(flags);
        RestorePoint? point = flags.IsSet("point") ? null : RestorePoint.Find(catalog, request);
        RestorePlan plan = point is null
            ? RestoreToken.Parse(flags.Text("point"), catalog)
            : BackupRestore.Plan(catalog, point, flags.Boolean("exact"), cluster.Members.Count, TimeProvider.System,
                leaseSeconds);
        string data = flags.Text("data-dir");
        BackupRestore.Result result;
        using (var target = RestoreTarget.Claim(data, flags.IsSet("wal-dir") ? flags.Text("wal-dir") : null))
        using (var progress = new ConsoleProgress())
        {
            result = BackupRestore.Run(catalog, plan, target, cluster, progress.Show);
        }

        string changed = result.Time is { } time ? $", last changed at {Moments.Text(time)}," : "";
        Console.Out.WriteLine($"Restored revision {plan.Revision}{changed} to {data}, from the snapshot of revision "
            + $"{result.BaseRevision} in {FileNames.OfHistory(plan.History)} and the changes after it.");
        foreach (string note in (point?.Notes ?? []).Concat(result.Notes))
        {
            Console.Out.WriteLine(note);
        }

        Console.Out.WriteLine(plan.RaisedRevision > 0
            ? $"The current revision was raised to {plan.RaisedRevision}, above every revision that a client may have seen, and "
                + "all before it is marked as compacted: clients of the old cluster notice that, and read everything again."
            : $"The current revision is {plan.Revision}, as it was. Later revisions will be reused: "
                + "restart every client of the old cluster, or it may keep values that are not there any more.");
        if (cluster.Members.Count > 1)
        {
            Console.Out.WriteLine(
                $"Restore each other member with this flag, so that all have the same data:\n  --point {result.Token}");
        }

        return ExitCodes.Success;
    }

    private static void CheckArguments(UtlContext context)
    {
        FlagSet flags = context.Flags;
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("backup restore requires exactly one argument, the location of the backup");
        }

        if (flags.IsSet("revision") && flags.IsSet("time"))
        {
            throw CommandException.BadArguments("give --revision or --time, not both");
        }

        if (flags.IsSet("point") && s_inToken.FirstOrDefault(flags.IsSet) is { } other)
        {
            throw CommandException.BadArguments($"--point already determines the state to restore: omit --{other}");
        }

        if (flags.Text("data-dir").Length == 0)
        {
            throw CommandException.BadArguments("--data-dir is empty: name the directory to create");
        }
    }
}
