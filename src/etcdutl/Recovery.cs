using Quorate.CommandLine;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Quorate.Storage.Files;

namespace Quorate.Etcdutl;

/// <summary>
/// recover: the way back from a lost quorum. It reads the directories that are left, says what can be done, and does it when
/// asked to.
/// </summary>
internal static class Recovery
{
    public static void Flags(FlagSet flags) => flags
        .Add("wal-dir", FlagSet.Kind.List, "",
        "Paths to the WAL directories, if they are not in the data directories, in the same order")
        .Add("apply", FlagSet.Kind.Boolean, "false", "Make the new cluster of one member in --data-dir")
        .Add("skip-peer-check", FlagSet.Kind.Boolean, "false", "Do not check whether members still listen at their peer URLs")
        .Add("data-dir", FlagSet.Kind.Text, "", "Path to the output data directory, for --apply");

    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count == 0)
        {
            throw CommandException.BadArguments("recover requires the data directories of the members that are left");
        }

        IReadOnlyList<string> logs = context.Flags.List("wal-dir");
        if (logs.Count > 0 && logs.Count != context.Arguments.Count)
        {
            throw CommandException.BadArguments("--wal-dir must name one directory for each data directory");
        }

        var survivors = new Survivors(ReadAll(context, logs));
        string output = context.Flags.Text("data-dir") is { Length: > 0 } given ? given
            : $"{survivors.Best.Path.TrimEnd('/')}-recovered";
        IReadOnlyList<string> answering = survivors.HasQuorum || context.Flags.Boolean("skip-peer-check") ? []
            : PeerCheck.FindAnswering(survivors.Best.Cluster.Sorted);
        Explain(survivors, answering);
        if (!context.Flags.Boolean("apply"))
        {
            Console.Out.WriteLine(answering.Count == 0 ? "\nNext:"
                : "\nAsk the running members with `etcdctl endpoint health`. Only if they have no quorum, stop them, "
                    + "and add their directories to:");
            Advise(survivors, context.Arguments, logs, output);
            return ExitCodes.Success;
        }

        if (survivors.HasQuorum)
        {
            throw new CommandException(ExitCodes.Error,
                "there is a quorum, and a new cluster would lose what it keeps: start the members instead");
        }

        if (survivors.Reports.FirstOrDefault(report => PrivateFile.IsInUse($"{report.Path}/member/snap/db")) is { } running)
        {
            throw new CommandException(ExitCodes.Error,
                $"a member runs on {running.Path}: stop it first, or there would be two clusters");
        }

        if (answering.Count > 0)
        {
            throw new CommandException(ExitCodes.Error, $"{string.Join(", ", answering)}: stop all members first, or there "
                + "would be two clusters. If what answers is no member, or this is a drill with copies, add --skip-peer-check");
        }

        if (context.Arguments.Concat(logs).FirstOrDefault(path => path.Length > 0 && RealPath.IsWithin(output, path)) is { } held)
        {
            throw new CommandException(ExitCodes.Error,
                $"--data-dir {output} is inside {held}, which must stay unchanged: choose another place");
        }

        Apply(survivors.Best, LogOf(survivors.Best, context.Arguments, logs) ?? $"{survivors.Best.Path}/member/wal", output);
        Console.Out.WriteLine($"\n{output} is a cluster of one member now; the originals are as they were. Next:");
        Console.Out.WriteLine($"  {StartOf(survivors.Best, output, log: null)}");
        if (logs.Count > 0)
        {
            Console.Out.WriteLine($"but without --wal-dir: the new log is in {output}/member/wal;");
        }

        Console.Out.WriteLine("and, for each further member, with an empty directory:");
        foreach (ClusterMember member in survivors.Best.Cluster.Sorted.Where(member => member.Id != survivors.Best.MemberId))
        {
            Console.Out.WriteLine($"  etcdctl member add {(member.IsStarted ? member.Name : "NAME")} --peer-urls={string.Join(',', member.PeerUrls)}");
        }

        Console.Out.WriteLine("Never start a member on its old directory again: it is of the old cluster.");
        if (survivors.MayHaveLost)
        {
            Console.Out.WriteLine("Clients that keep what they have read, such as Kubernetes' API servers, must be restarted: revisions may be given out again.");
        }

        return ExitCodes.Success;
    }

    /// <summary>Reads all directories. None may be skipped: it could be the only one with an acknowledged write.</summary>
    private static List<DirectoryReport> ReadAll(UtlContext context, IReadOnlyList<string> logs)
    {
        var reports = new List<DirectoryReport>();
        var faults = new List<string>();
        foreach ((int index, string path) in context.Arguments.Index())
        {
            try
            {
                reports.Add(Survivors.Read(path, logs.Count > 0 ? logs[index] : "", context.Flags.Duration("timeout")));
            }
            catch (CommandException error)
            {
                faults.Add(error.Message);
            }
        }

        return faults.Count == 0 ? reports : throw new CommandException(ExitCodes.Error, string.Join('\n', faults)
            + (reports.Count == 0
                ? "\nNo directory can be used. If that cannot be corrected, restore a snapshot with `etcdutl snapshot restore`"
                : "\nCorrect that, or leave the directory out. Acknowledged writes that only it has are lost then"));
    }

    /// <summary>The separate WAL directory of a member; null if it has none.</summary>
    private static string? LogOf(DirectoryReport report, IReadOnlyList<string> directories, IReadOnlyList<string> logs) =>
        directories.Zip(logs).FirstOrDefault(pair => pair.First == report.Path && pair.Second.Length > 0).Second;

    private static void Explain(Survivors survivors, IReadOnlyList<string> answering)
    {
        foreach (DirectoryReport report in survivors.Reports)
        {
            Console.Out.WriteLine(Survivors.Describe(report));
        }

        string verdict = survivors.HasQuorum ? "there is a quorum"
            : answering.Count > 0 ? $"the cluster may still be running, since {string.Join(", ", answering)}"
            : "the quorum is lost";
        Console.Out.WriteLine($"\nThe cluster has {survivors.Best.Voters.Count} voting members, and needs {survivors.Quorum} of them. "
            + $"{survivors.Present.Count} {(survivors.Present.Count == 1 ? "is" : "are")} here: {verdict}.");
        if (survivors.Reports.Count > 1)
        {
            Console.Out.WriteLine($"{Survivors.NameOf(survivors.Best)} has the most complete data.");
        }

        if (!survivors.HasQuorum)
        {
            Console.Out.WriteLine(survivors.MayHaveLost
                ? $"Writes that were acknowledged after entry {survivors.Best.LastIndex} (revision {survivors.Best.Revision} or a little later) could be lost: "
                    + $"{string.Join(", ", survivors.Missing.Select(Describe))} may have agreed on them without the members that are left."
                : "No acknowledged write is lost: each of them is on one of the members that are left.");
        }
    }

    /// <summary>The commands that come next.</summary>
    private static void Advise(Survivors survivors, IReadOnlyList<string> directories, IReadOnlyList<string> logs, string output)
    {
        if (!survivors.HasQuorum)
        {
            Console.Out.WriteLine($"  etcdutl recover {string.Join(' ', directories)}{(logs.Count > 0 ? $" --wal-dir={string.Join(',', logs)}" : "")} --apply --data-dir {output}");
            Console.Out.WriteLine("if the missing members will not come back. If one of them will, wait for it: then nothing is lost.");
            return;
        }

        foreach (DirectoryReport report in survivors.Reports.DistinctBy(report => report.MemberId))
        {
            Console.Out.WriteLine(survivors.Best.Cluster.Members.ContainsKey(report.MemberId)
                ? $"  {StartOf(report, report.Path, LogOf(report, directories, logs))}"
                : $"  # never start {report.Path} again: its member was removed. Add it anew, with an empty directory");
        }

        foreach (ClusterMember member in survivors.Missing)
        {
            Console.Out.WriteLine($"  etcdctl member remove {member.HexId}");
            Console.Out.WriteLine($"  etcdctl member add {(member.IsStarted ? member.Name : "NAME")} --peer-urls={string.Join(',', member.PeerUrls)}");
        }
    }

    private static string StartOf(DirectoryReport report, string directory, string? log)
    {
        string clients = string.Join(',', report.Member.ClientUrls), peers = string.Join(',', report.Member.PeerUrls);
        return $"etcd --name {(report.Member.IsStarted ? report.Member.Name : "default")} --data-dir {directory}"
            + (log is null ? "" : $" --wal-dir {log}")
            + (clients.Length > 0 ? $" --listen-client-urls {clients} --advertise-client-urls {clients}" : "")
            + (peers.Length > 0 ? $" --listen-peer-urls {peers}" : "") + "   # and its other flags, as before";
    }

    private static string Describe(ClusterMember member) => member.IsStarted ? member.Name : member.HexId;

    private static void Apply(DirectoryReport best, string log, string output)
    {
        using var target = RestoreTarget.Claim(output, wal: null);
        CopyAll($"{best.Path}/member/snap", target.SnapshotDirectory, name => name == "db"
            || name.EndsWith(".snap", StringComparison.Ordinal)
            || name.EndsWith(".snap.db", StringComparison.Ordinal));
        CopyAll(log, target.WalDirectory, name => name.EndsWith(".wal", StringComparison.Ordinal));
        RecoveredMember.Write(LocalFileSystem.Instance, target.WalDirectory, best);
        target.Complete();
    }

    private static void CopyAll(string from, string to, Func<string, bool> isWanted)
    {
        LocalFileSystem files = LocalFileSystem.Instance;
        files.CreateDurableDirectory(to);
        foreach (string name in files.List(from).Where(isWanted))
        {
            File.Copy($"{from}/{name}", $"{to}/{name}");
            using IFile copy = files.Open($"{to}/{name}", OpenMode.ReadWrite);
            copy.Sync();
        }

        files.SyncDirectory(to);
    }
}
