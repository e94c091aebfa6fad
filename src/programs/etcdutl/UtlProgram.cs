using Quorate.Backup;
using Quorate.CommandLine;
using Quorate.Diagnostics.Text;
using Quorate.Etcdutl.Commands;
using Quorate.Server.Replication;
using Quorate.Storage;
using Quorate.Tools;
using Quorate.Tools.Du;
using Quorate.Tools.Plans;

namespace Quorate.Etcdutl;

/// <summary>
/// The program etcdutl. It works on the files of a stopped member (spec 07 §12), makes and restores backups, and lists and undoes
/// changes to keys.
/// </summary>
internal static class UtlProgram
{
    private static readonly IReadOnlyList<CommandSection> s_sections =
    [
        new("Commands",
            ("backup", "Backs up a cluster continuously, and restores any revision from the backup"),
            ("changes", "Lists past changes to the keys under a prefix, to find the revision of an accidental write or delete"),
            ("check", "Checks whether a given etcd version can start with an existing data directory"),
            ("completion", "Generates a completion script for a shell"),
            ("defrag", "Defragments the database of a stopped member"),
            ("du", "Shows what fills a snapshot or a data directory: the largest prefixes and keys"),
            ("hashkv", "Prints the hash of the revision history in a database file"),
            ("help", "Prints the help for a command"),
            ("migrate", "Changes the storage version of a data directory, so that another etcd version can use it"),
            ("recover", "Recovers a cluster that has lost its quorum"),
            ("snapshot", "Inspects and restores snapshot files"),
            ("undo", "Reverts the keys under a prefix to an earlier state in a running cluster"),
            ("version", "Prints the version of etcdutl")),
    ];

    /// <summary>All commands, with their help.</summary>
    public static CommandTable<UtlCommand> Table { get; } = new("etcdutl",
        "Works on etcd's data directories, snapshots and backups.", s_sections,
    [
        new("backup accept", "<backup> <series>",
            "Confirms that the backed-up cluster was wiped or replaced on purpose, so that backup files from before that event "
            + "may expire. After such an event, the backup continues in a new series. Stop \"backup run\" first, and pass the "
            + "name of the newest series, as shown by \"backup list\"",
            "etcdutl backup accept /backup/etcd history-0002", BackupStoreFlags.Add, BackupAcceptCommand.Run),
        new("backup extract", "<backup> <name> <output>",
            "Copies one of a backup's files, such as a snapshot, to a local file, and decrypts and decompresses the copy",
            "etcdutl backup extract /backup/etcd history-0001/base-000000000042-00000001.db snapshot.db",
            BackupStoreFlags.Add, BackupExtractCommand.Run),
        new("backup list", "<backup>", "Lists the revisions and points in time that can be restored from a backup",
            "etcdutl backup list /backup/etcd", BackupStoreFlags.Add, BackupListCommand.Run),
        new("backup restore", "<backup>",
            "Restores a revision or point in time that a backup covers into a data directory for one member of a new cluster",
            "etcdutl backup restore /backup/etcd --time 2026-12-23T10:00Z --data-dir m1.etcd",
            BackupRestoreCommand.Flags, BackupRestoreCommand.Run),
        new("backup run", "",
            "Backs up a cluster until the command is stopped: saves a snapshot, and then follows the changes to keys. With "
            + "authentication, it needs the role quorate-backup, or root at a member of Go etcd",
            "etcdutl backup run --endpoints 127.0.0.1:2379 --to /backup/etcd --keep 7d",
            BackupRunCommand.Flags, BackupRunCommand.Run),
        new("backup verify", "<backup>",
            "Checks that a backup has no gaps or damage in its unexpired files, and that the backed-up key-value data matches "
            + "the hashes that the cluster reported during the backup. The exit code is 6 if the backup is whole but too "
            + "old, and 1 for any other fault, such as an unexpected newest series",
            "etcdutl backup verify /backup/etcd --max-age 10m", BackupVerifyCommand.Flags, BackupVerifyCommand.Run),
        new("changes", "[prefix]",
            "Lists past changes to the keys under a prefix, from a running cluster or from a backup. Without --from, times need "
            + "a Quorate member, and are ranges of six seconds. A --since before the first recorded time "
            + "lists all changes",
            "etcdutl changes /config/ --since -10m", PrefixCommands.ChangesFlags,
            context => PrefixCommands.Run(context, ChangesCommand.RunAsync)),
        new("check", "<data-dir>",
            "Checks whether a given etcd version can start with an existing data directory, and would read the correct list of "
            + "members from it",
            "etcdutl check m1.etcd --target-version 3.6", CheckCommand.Flags, CheckCommand.Run),
        new("completion", "bash|zsh|fish|powershell", "Generates a completion script for a shell",
            "source <(etcdutl completion bash)", _ => { }, context => Print(CompletionScript.For(Table!, context.Arguments))),
        new("defrag", "", "Defragments the database of a stopped member", "etcdutl defrag --data-dir m1.etcd",
            DataDirectoryCommands.DefragmentFlags, DataDirectoryCommands.Defragment),
        new("du", "<filename or data-dir> [prefix]",
            "Shows what fills a snapshot or a data directory: the largest prefixes and keys with their revision history. It "
            + "changes no file, and does not count writes that are only in the WAL",
            "etcdutl du backup.db /registry/ --depth 1", DuFlags.Add, DuCommand.Run),
        new("hashkv", "<filename>", "Prints the hash of the revision history in a database file", "etcdutl hashkv backup.db",
            HashKvCommand.Flags, HashKvCommand.Run),
        new("help", "[command]", "Prints the help for a command", "etcdutl help snapshot restore", HelpText.Flags,
            context => Print(HelpText.For(Table!, context.Flags, context.Arguments))),
        new("migrate", "", "Changes the storage version of a data directory, so that another etcd version can use it",
            "etcdutl migrate --data-dir m1.etcd --target-version 3.6",
            DataDirectoryCommands.MigrateFlags, DataDirectoryCommands.Migrate),
        new("recover", "<data-dir>...",
            "Reads the remaining data directories of a cluster that has lost its quorum, and prints the steps to recover it",
            "etcdutl recover m1.etcd", RecoverCommand.Flags, RecoverCommand.Run),
        new("snapshot bump", "<filename>",
            "Prints the --bump-revision that starts a restore of a snapshot above all revisions that clients have seen, even if "
            + "the cluster was recovered or restored since. It depends on the clock, so run it once, and give all members the "
            + "result. A cluster of one member does not need it",
            "etcdutl snapshot bump backup.db", _ => { }, SnapshotBumpCommand.Run),
        new("snapshot restore", "<filename> [options]",
            "Restores a snapshot file into a data directory for one member of a new cluster. If that is the only member, the "
            + "revision is raised, so that clients of the old cluster reload",
            "etcdutl snapshot restore backup.db --name m1 --initial-cluster m1=http://127.0.0.1:2380 "
            + "--initial-advertise-peer-urls http://127.0.0.1:2380 --data-dir m1.etcd",
            RestoreFlags.AddAll, SnapshotRestoreCommand.Run),
        new("snapshot status", "<filename>",
            "Checks a snapshot file, and prints its hash, revision, number of keys, size and storage version",
            "etcdutl --write-out=table snapshot status backup.db", _ => { }, SnapshotStatusCommand.Run),
        new("undo", "<prefix>",
            "Reverts the keys under a prefix to an earlier state in a running cluster, after showing the planned writes",
            "etcdutl undo /config/ --revision 41", PrefixCommands.UndoFlags,
            context => PrefixCommands.Run(context, UndoCommand.RunAsync)),
        new("version", "", "Prints the version of etcdutl", "etcdutl version", _ => { },
            _ => Print(ToolVersion.Text("etcdutl"))),
    ], GlobalFlags);

    public static int Run(string[] arguments)
    {
        try
        {
            return Dispatch(arguments);
        }
        catch (CommandException error)
        {
            return Fail(error.Message, error.ExitCode);
        }
        catch (BackupException error)
        {
            return Fail(error.Message, error.IsInvalidArgument ? ExitCodes.BadArguments : ExitCodes.Error);
        }
        catch (BootstrapException error)
        {
            return Fail(error.Explanation, ExitCodes.Error);
        }
        catch (Exception error) when (error is StorageException or IOException or UnauthorizedAccessException or EtcdException
            or FormatException)
        {
            return Fail(error.Message, ExitCodes.Error);
        }

        int Fail(string message, int code)
        {
            Console.Error.WriteLine($"Error: {PastedText.Explain(arguments, message)}");
            return code;
        }
    }

    private static int Dispatch(string[] arguments)
    {
        (UtlCommand? command, IReadOnlyList<string> group, IReadOnlyList<string> rest) = Find(arguments);
        FlagSet flags = command is null ? Table.FlagsOfGroup(group) : Table.FlagsOf(command);
        IReadOnlyList<string> positional;
        try
        {
            positional = flags.Parse(rest, out _);
            if (command is not null && !flags.Get(CommonFlags.Help))
            {
                RequireFlags(flags);
            }
        }
        catch (CommandException error)
        {
            // The error is printed here, before the help, and the caller prints it again after the help.
            Console.Error.WriteLine($"Error: {error.Message}\n{HelpText.Of(Table, command, group)}");
            throw;
        }

        if (command is null || flags.Get(CommonFlags.Help))
        {
            return Print(HelpText.Of(Table, command, group));
        }

        flags.Validate();
        return command.Run(new UtlContext(flags, positional));
    }

    /// <summary>Refuses a command that lacks a flag without which it cannot work.</summary>
    private static void RequireFlags(FlagSet flags)
    {
        string[] missing = [.. flags.All.Where(flag => flag.IsRequired && !flags.IsSet(flag)).Select(flag => flag.Name)];
        if (missing.Length > 0)
        {
            throw new CommandException(ExitCodes.Error,
                $"required flag(s) {string.Join(", ", missing.Select(GoText.Quote))} not set");
        }
    }

    /// <summary>
    /// Finds the command that the arguments name. For an unknown one, it prints the full error and throws its first line, so that
    /// the error appears twice, like that for an unknown flag.
    /// </summary>
    private static (UtlCommand? Command, IReadOnlyList<string> Group, IReadOnlyList<string> Others) Find(string[] arguments)
    {
        try
        {
            return Table.Find(arguments);
        }
        catch (CommandException error)
        {
            Console.Error.WriteLine($"Error: {error.Message}");
            throw new CommandException(error.ExitCode, error.Message.Split('\n')[0]);
        }
    }

    private static int Print(string text)
    {
        Console.Out.Write(text);
        return ExitCodes.Success;
    }

    private static FlagSet GlobalFlags() =>
        new FlagSet().Add(CommonFlags.AnyFormat("simple", "json", "fields", "table")
            .WithHelp("Output format of snapshot status, hashkv and backup list: simple, json, fields or table"),
            UtlContext.LockTimeout, CommonFlags.Help);
}
