using Quorate.CommandLine;
using Quorate.Etcdutl.Backup;
using Quorate.Storage;

namespace Quorate.Etcdutl;

/// <summary>The program etcdutl: work on the files of a member that does not run (spec 07 §12), and backups.</summary>
internal static class UtlProgram
{
    public const string Version = "3.7.1";

    private static readonly IReadOnlyList<CommandSection> s_sections =
    [
        new("Commands", ("backup", "Keeps a backup from which every revision can be restored"),
            ("check", "Tells whether a version of etcd starts on a data directory"),
            ("completion", "Generates a completion script for a shell"),
            ("defrag", "Defragments the storage of the etcd"),
            ("hashkv", "Prints the KV history hash of a given file"), ("help", "Help about any command"),
            ("migrate", "Migrates schema of etcd data dir files to make them compatible with different etcd version"),
            ("recover", "Leads back from a lost quorum"), ("snapshot", "Manages etcd node snapshots"),
                ("version", "Prints the version of etcdutl")),
    ];

    /// <summary>All commands, with their help.</summary>
    public static CommandTable<UtlCommand> Table { get; } = new("etcdutl", "An administrative command line tool for etcd3.",
        s_sections,
    [
        new("backup list", "<folder>", "Lists what a backup can restore", "etcdutl backup list /backup/etcd", _ => { },
            ListCommand.Run),
        new("backup restore", "<folder>", "Makes the data directory of a new cluster with the keys of any moment of a backup",
            "etcdutl backup restore /backup/etcd --time 2026-12-23T10:00Z --data-dir m1.etcd", RestoreCommand.Flags,
            RestoreCommand.Run),
        new("backup run", "", "Takes a snapshot of a cluster and saves all later changes, until it is stopped",
            "etcdutl backup run --endpoints 127.0.0.1:2379 --to /backup/etcd --keep 7d", RunCommand.Flags, RunCommand.Run),
        new("backup verify", "<folder>", "Checks every checksum and every revision of a backup, and finds gaps",
            "etcdutl backup verify /backup/etcd", _ => { }, VerifyCommand.Run),
        new("check", "<data-dir>", "Tells whether a version of etcd starts on a data directory, and sees the same members",
            "etcdutl check m1.etcd --target-version 3.6", DirectoryCheck.Flags, DirectoryCheck.Run),
        new("completion", "bash|zsh|fish|powershell", "Generates a completion script for a shell",
            "source <(etcdutl completion bash)", _ => { }, context => Print(CompletionScript.For(Table!, context.Arguments))),
        new("defrag", "", "Defragments the storage of the etcd", "etcdutl defrag --data-dir m1.etcd", Offline.DataDirectory,
            Offline.Defragment),
        new("hashkv", "<filename>", "Prints the KV history hash of a given file", "etcdutl hashkv backup.db",
            flags => flags.Add("rev", FlagSet.Kind.Integer, "0", "maximum revision to hash (0 indicates latest)"), HashKv.Run),
        new("help", "[command]", "Help about any command", "etcdutl help snapshot restore", HelpText.Flags, context =>
            Print(HelpText.For(Table!, context.Flags, context.Arguments))),
        new("migrate", "", "Migrates schema of etcd data dir files to make them compatible with different etcd version",
            "etcdutl migrate --data-dir m1.etcd --target-version 3.6", Offline.MigrateFlags, Offline.Migrate),
        new("recover", "<data-dir>...",
            "Reads the data directories that are left of a cluster, and leads back from a lost quorum",
            "etcdutl recover m1.etcd m2.etcd", Recovery.Flags, Recovery.Run),
        new("snapshot restore", "<filename> [options]", "Restores an etcd member snapshot to an etcd directory",
            "etcdutl snapshot restore backup.db --name m1 --initial-cluster m1=http://127.0.0.1:2380 "
            + "--initial-advertise-peer-urls http://127.0.0.1:2380 --data-dir m1.etcd", SnapshotRestore.Flags,
            SnapshotRestore.Run),
        new("snapshot status", "<filename>", "Gets backend snapshot status of a given file",
            "etcdutl --write-out=table snapshot status backup.db", _ => { }, SnapshotStatus.Run),
        new("version", "", "Prints the version of etcdutl", "etcdutl version", _ => { }, _ =>
            Print($"etcdutl version: {Version}\nAPI version: 3.7\n")),
    ], GlobalFlags);

    public static int Run(string[] arguments)
    {
        try
        {
            return Dispatch(arguments);
        }
        catch (CommandException error)
        {
            Console.Error.WriteLine($"Error: {error.Message}");
            return error.ExitCode;
        }
        catch (Exception error) when (error is StorageException or IOException or UnauthorizedAccessException or EtcdException
            or FormatException)
        {
            Console.Error.WriteLine($"Error: {error.Message}");
            return ExitCodes.Error;
        }
    }

    private static int Dispatch(string[] arguments)
    {
        (UtlCommand? command, IReadOnlyList<string> group, IReadOnlyList<string> rest) = Find(arguments);
        FlagSet flags = command is null ? GlobalFlags() : Table.FlagsOf(command);
        IReadOnlyList<string> positional;
        try
        {
            positional = flags.Parse(rest, out _);
            if (command is not null && !flags.Boolean("help"))
            {
                Offline.RequireFlags(command.Path, flags);
            }
        }
        catch (CommandException error)
        {
            // The error stands before the help and behind it, as it always did here.
            Console.Error.WriteLine($"Error: {error.Message}\n{HelpText.Of(Table, command, group)}");
            throw;
        }

        return command is null || flags.Boolean("help")
            ? Print(HelpText.Of(Table, command, group))
            : command.Run(new UtlContext(flags, positional));
    }

    /// <summary>An unknown command is told twice too.</summary>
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

    private static FlagSet GlobalFlags() => new FlagSet()
        .Add("write-out", FlagSet.Kind.Text, "simple", "set the output format (fields, json, protobuf, simple, table)", 'w')
        .Add("timeout", FlagSet.Kind.Duration, "10s", "time to wait to obtain the file lock on db, 0 to block indefinitely")
        .Add("help", FlagSet.Kind.Boolean, "false", "help for the command", 'h');
}
