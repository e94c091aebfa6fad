using Quorate.Backup;
using Quorate.Backup.Offline;
using Quorate.Backup.Recovery;
using Quorate.Backup.Restore;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Recovery;
using Quorate.Tools;

namespace Quorate.Etcdutl.Commands;

/// <summary>
/// The command "recover", for a cluster that has lost its quorum. It reads the data directories that are left, and prints the
/// steps of a recovery. With --apply, it creates a new cluster of one member from the most complete directory.
/// </summary>
internal static class RecoverCommand
{
    private static readonly Flag<IReadOnlyList<string>> s_walDir = Flag.List("wal-dir", "",
        "WAL directories, if kept outside the data directories. Give one per data directory, in the same order as the data "
        + "directories");
    private static readonly Flag<bool> s_apply = Flag.Boolean("apply",
        "Create a new one-member cluster in --data-dir; without this flag, the command only prints the recovery steps. The "
        + "flag is refused if the directories still form a quorum, except with --new-peer-urls");
    private static readonly Flag<string> s_newPeerUrls = Flag.Address("new-peer-urls", "",
        "New peer URLs for members whose address has changed, as NAME=URL,... With this flag, the recovery creates a new "
        + "cluster even if a majority of the members still have their data and could simply be restarted");
    private static readonly Flag<bool> s_skipPeerCheck = Flag.Boolean("skip-peer-check",
        "Skip the safety check that no member of the old cluster is still listening at its peer URL");
    private static readonly Flag<string> s_dataDir = Flag.Text("data-dir", "",
        "New data directory that --apply creates. By default DIR-recovered, where DIR is whichever of the given data "
        + "directories has the newest data");
    private static readonly Flag<bool> s_keepRevision = Flag.Boolean("keep-revision",
        "Keep the revision history, so that watches continue. Use it only if you know that no write is lost: the "
        + "directories are current, and not older copies, and are those of at least half of the voters");

    public static void Flags(FlagSet flags) => flags
        .Add(ConnectionFlags.TlsFiles).Add(s_walDir, s_apply, s_newPeerUrls, s_skipPeerCheck, s_dataDir, s_keepRevision);

    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count == 0)
        {
            throw CommandException.BadArguments("recover requires the data directories of the members that are left");
        }

        IReadOnlyList<string> logs = context.Flags.Get(s_walDir);
        if (logs.Count > 0 && logs.Count != context.Arguments.Count)
        {
            throw CommandException.BadArguments("--wal-dir must name one directory for each data directory");
        }

        var survivors = new SurvivingMembers(ReadAll(context, logs));
        var addresses = new PeerUrlChanges(context.Flags.Get(s_newPeerUrls), survivors);
        string output = context.Flags.Get(s_dataDir) is { Length: > 0 } given ? given
            : RecoveryShellCommands.Unused($"{survivors.Best.Path.TrimEnd('/')}-recovered");
        bool restarts = survivors.HasQuorum && addresses.IsEmpty;
        IReadOnlyList<string> answering = restarts || context.Flags.Get(s_skipPeerCheck) ? []
            : new RunningPeerFinder(() => ReadTls(context.Flags)).FindAnswering(survivors.AllMembers);
        Print(RecoveryFindings.Describe(survivors, answering, makesNewCluster: !restarts));
        var steps = new RecoveryShellCommands(survivors, addresses, output);
        if (restarts)
        {
            if (context.Flags.Get(s_apply))
            {
                throw new CommandException(ExitCodes.Error,
                    "there is a quorum, and a new cluster would lose what it keeps: start the members instead");
            }

            Print(steps.Restart(report => LogOf(report, context.Arguments, logs)));
            return ExitCodes.Success;
        }

        IReadOnlyList<string> peerUrls = addresses.Move(survivors.Best.LastKnown).PeerUrls;
        if (peerUrls.Count == 0)
        {
            throw new CommandException(ExitCodes.Error, $"{survivors.Best.Path} does not record the peer URL of its member: add "
                + $"--new-peer-urls={survivors.NameOf(survivors.Best.MemberId)}=URL");
        }

        if (!context.Flags.Get(s_apply))
        {
            Advise(context, survivors, answering, output);
            return ExitCodes.Success;
        }

        QuorumRecovery.CheckStopped(survivors, answering);
        if (context.Arguments.Concat(logs).FirstOrDefault(path => path.Length > 0 && RealPath.IsWithin(output, path)) is { } held)
        {
            throw new CommandException(ExitCodes.Error,
                $"--data-dir {output} is inside {held}, which must stay unchanged: choose another place");
        }

        string? separate = LogOf(survivors.Best, context.Arguments, logs);
        string log = separate ?? $"{survivors.Best.Path}/member/wal";
        bool keepsRevision = context.Flags.Get(s_keepRevision);
        RaisedStart? raised = keepsRevision ? null : QuorumRecovery.ChooseStart(survivors, log, DateTimeOffset.UtcNow);
        QuorumRecovery.Apply(survivors.Best, log, output, peerUrls, raised);
        Print(steps.Grow(hadSeparateLog: separate is not null, DescribeRevision(raised, keepsRevision)));
        return ExitCodes.Success;
    }

    private static string DescribeRevision(RaisedStart? raised, bool keepsRevision)
    {
        string reason = keepsRevision ? "of --keep-revision" : "that would drop the keys of the v2 API";
        return raised is not null ? BackupRestoreCommand.DescribeRaise(raised.Revision)
            : $"The revision was not raised, because {reason}. If writes were lost, revisions will be reused, so restart all "
                + "clients.";
    }

    private static TlsClient ReadTls(FlagSet flags)
    {
        var settings = new ConnectionFlagValues
        {
            CaFile = PathOf(ConnectionFlags.CaCert),
            CertFile = PathOf(ConnectionFlags.Cert),
            KeyFile = PathOf(ConnectionFlags.Key),
        };
        FileTlsOptions? issued = ConnectionFlags.TlsOf(
            PathOf(ConnectionFlags.SecretFile) is { Length: > 0 } secret ? ClusterSecret.Open(secret) : null,
            () => PathOf(ConnectionFlags.ProfileFile) is { Length: > 0 } profile
                ? ConnectionFlags.WarnOfExpiry(new ClientProfile(profile)) : null);
        return (issued ?? settings.ReadTls())?.Client ?? TlsClient.Default;

        string PathOf(Flag<string> flag) => flags.IsSet(flag) || ConnectionFlags.YieldsToProfile(flags, flag)
            ? flags.Get(flag) : Environment.GetEnvironmentVariable(ConnectionFlags.Variable(flag.Name)) ?? "";
    }

    private static void Print(IEnumerable<string> lines) => Console.Out.WriteLine(string.Join('\n', lines));

    /// <summary>
    /// Reads all given data directories, and throws with advice if any cannot be read. Skipping one would be unsafe, because it
    /// could be the only one that has an acknowledged write.
    /// </summary>
    private static List<DirectoryReport> ReadAll(UtlContext context, IReadOnlyList<string> logs)
    {
        var reports = new List<DirectoryReport>();
        var faults = new List<string>();
        foreach ((int index, string path) in context.Arguments.Index())
        {
            try
            {
                reports.Add(DataDirectoryReader.Read(path, logs.Count > 0 ? logs[index] : "", context.Timeout, salvages: true));
            }
            catch (BackupException error)
            {
                faults.Add(error.Message);
            }
        }

        if (faults.Count == 0)
        {
            return reports;
        }

        if (reports.Count > 0)
        {
            faults.Add("Correct that, or leave the directory out. Acknowledged writes that only it has are lost then");
        }
        else if (context.Arguments.FirstOrDefault(path => HasDatabase(path, context.Timeout)) is { } path)
        {
            faults.Add("No log can be used. If that cannot be corrected, restore the database, which lacks only the last writes; "
                + "add the flags with the member's name and URL:");
            faults.Add(RestoreCommand(path, ["snapshot", "restore", $"{path}/member/snap/db", "--skip-hash-check"]));
        }
        else
        {
            faults.Add("No directory can be used. If that cannot be corrected, restore your continuous backup, which lacks only "
                + "the last seconds, or else your newest snapshot; add the flags with the member's name and URL:");
            faults.Add(RestoreCommand(context.Arguments[0], ["backup", "restore", "LOCATION"]));
            faults.Add(RestoreCommand(context.Arguments[0], ["snapshot", "restore", "FILE"]));
        }

        throw new CommandException(ExitCodes.Error, string.Join('\n', faults));
    }

    private static string RestoreCommand(string lost, string[] words) =>
        "  " + ShellCommandText.Format(["etcdutl", .. words, "--data-dir",
            RecoveryShellCommands.Unused($"{lost.TrimEnd('/')}-recovered")]);

    private static bool HasDatabase(string path, TimeSpan timeout) =>
        new DatabaseInspector($"{path}/member/snap/db", timeout).HasData();

    /// <summary>The separate WAL directory of a member; null if it has none.</summary>
    private static string? LogOf(DirectoryReport report, IReadOnlyList<string> directories, IReadOnlyList<string> logs) =>
        directories.Zip(logs).FirstOrDefault(pair => pair.First == report.Path && pair.Second.Length > 0).Second;

    /// <summary>
    /// Prints the "recover --apply" command that would create the new cluster, and what to check before running it.
    /// </summary>
    private static void Advise(UtlContext context, SurvivingMembers survivors, IReadOnlyList<string> answering, string output)
    {
        IEnumerable<string> flags =
            context.Flags.ToArguments([s_walDir, s_newPeerUrls, s_skipPeerCheck, s_keepRevision, .. ConnectionFlags.TlsFiles]);
        Console.Out.WriteLine(answering.Count == 0 ? "\nNext:"
            : "\nAsk the running members with `etcdctl endpoint health`. Only if they have no quorum, stop them, "
                + "and add their directories to:");
        string[] words = ["etcdutl", "recover", .. context.Arguments, .. flags, "--apply", "--data-dir", output];
        Console.Out.WriteLine($"  {ShellCommandText.Format(words)}");
        if (!survivors.HasQuorum)
        {
            Console.Out.WriteLine("if the missing members will not come back. If one of them will, wait for it: "
                + "then nothing is lost.");
        }
    }
}
