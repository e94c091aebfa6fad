using Quorate.CommandLine;
using Quorate.Etcdutl.Backup.Records;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Quorate.Storage.Files;

namespace Quorate.Etcdutl.Backup;

/// <summary>backup restore: the data directory of a member of a new cluster, with the keys of one moment.</summary>
internal static class RestoreCommand
{
    /// <summary>
    /// The current revision is raised to a multiple of this, higher than the last saved one by at least as much: clients may have
    /// seen later ones, and a cluster needs a week for so many at 1,600 writes a second. So it is the same for each member of the
    /// new cluster, although the backup may have grown meanwhile.
    /// </summary>
    private const long RevisionStep = 1_000_000_000;

    public static void Flags(FlagSet flags) => SnapshotRestore.MemberFlags(flags)
        .Add("revision", FlagSet.Kind.Unsigned, "0", "Revision to restore; the last one if neither it nor a time is given")
        .Add("time", FlagSet.Kind.Text, "", "Moment to restore, such as 2026-12-23T10:00Z")
        .Add("exact", FlagSet.Kind.Boolean, "false", "Keep the revision of that moment as the current one, for a cluster without old clients");

    public static int Run(UtlContext context)
    {
        FlagSet flags = context.Flags;
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("backup restore requires exactly one argument, the folder of the backup");
        }

        if (flags.IsSet("revision") && flags.IsSet("time"))
        {
            throw CommandException.BadArguments("give --revision or --time, not both");
        }

        using var folder = BackupFolder.Open(context.Arguments[0]);
        IReadOnlyList<BackupHistory> histories = folder.Load();
        Moment moment = flags.IsSet("time") ? Moment.Find(histories, Moment.Parse(flags.Text("time")))
            : Moment.Find(histories, flags.Integer("revision"));
        string name = flags.Text("name"), data = flags.Text("data-dir");
        IReadOnlyList<ClusterMember> members = SnapshotRestore.Members(flags, name);
        using var target = RestoreTarget.Claim(data, flags.IsSet("wal-dir") ? flags.Text("wal-dir") : null);
        (long start, ChangeReplay replay) = Build(moment, target.SnapshotDirectory);
        long raised = ((histories.Max(history => history.End) / RevisionStep) + 2) * RevisionStep;
        long bump = flags.Boolean("exact") ? 0 : raised - replay.LastRow;
        RestoredMember.Write(LocalFileSystem.Instance, target.SnapshotDirectory, target.WalDirectory,
            members.First(member => member.Name == name).Id, members, bump, (_, _) => { });
        target.Complete();

        Console.Out.WriteLine($"Restored revision {moment.Revision}{(moment.Time is { } time ? $", last changed at {Moment.Text(time)}," : "")} to {data}, "
            + $"from the snapshot of revision {start} and the changes after it.");
        if (moment.Note is not null)
        {
            Console.Out.WriteLine(moment.Note);
        }

        if (members.Count > 1)
        {
            Console.Out.WriteLine($"Make the other members from the same backup with --revision {moment.Revision}, so that all have the same data.");
        }

        Console.Out.WriteLine(bump > 0
            ? $"The current revision was raised to {raised}, above every revision that a client may have seen, and all before it "
                + "is marked as compacted: clients of the old cluster notice that, and read everything again."
            : $"The current revision is {moment.Revision}, as it was. Later revisions are given out a second time: restart every client of the "
                + "old cluster, or it may keep values that are not there any more.");
        foreach (string line in Report(moment, start, replay))
        {
            Console.Out.WriteLine(line);
        }

        return ExitCodes.Success;
    }

    /// <summary>Makes the database, from the newest snapshot that can be used.</summary>
    private static (long Start, ChangeReplay Replay) Build(Moment moment, string directory)
    {
        BackupHistory history = moment.History;
        long[] bases = [.. history.Bases.Where(revision => revision <= moment.Revision).Reverse()];
        for (int index = 0; ; index++)
        {
            try
            {
                SnapshotRestore.CopyDatabase(history.PathOfBase(bases[index]), directory, skipsCheck: false);
            }
            catch (CommandException error) when (index + 1 < bases.Length)
            {
                UtlContext.Log.Warn("a base snapshot cannot be used; trying the one before it",
                    ("path", history.PathOfBase(bases[index])), ("error", error.Message));
                File.Delete($"{directory}/db");
                continue;
            }

            return (bases[index], ChangeReplay.Run(history, bases[index], moment.Revision, $"{directory}/db"));
        }
    }

    /// <summary>What the snapshot has as it was then, and not as it was at the moment.</summary>
    private static IEnumerable<string> Report(Moment moment, long start, ChangeReplay replay)
    {
        if (moment.History.MissingEnd is { } missing)
        {
            yield return $"Later changes may be lost. {moment.History.Path}: {missing}.";
        }

        if (replay.HasAlarm)
        {
            yield return "An alarm of the old cluster is still on, so that writes may be refused: see `etcdctl alarm list`, and `etcdctl alarm disarm`.";
        }

        if (replay.NewLeases.Count > 0)
        {
            yield return replay.NewLeases.Count == 1
                ? "A lease that was granted after the snapshot was made again: its keys are deleted when nobody renews it."
                : $"{replay.NewLeases.Count} leases that were granted after the snapshot were made again: their keys are deleted when nobody renews them.";
        }

        Administration? before = moment.History.ReadInfo(start)?.Base.Administration;
        IReadOnlyList<string> changes = before is null || replay.Administration is null ? []
            : AdministrationText.Compare(before, replay.Administration);
        if (changes.Count > 0)
        {
            yield return "Users and roles are as they were at the snapshot, and the members are those of the new cluster. Changed after it:";
        }

        foreach (string change in changes)
        {
            yield return $"  {change}";
        }
    }
}
