using Quorate.CommandLine;
using Quorate.Etcdctl.ChildProcesses;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// The commands of etcdctl 3.5 that work on files instead of a cluster (spec 07 §8.5). Recovery scripts still call them, some
/// after they have deleted the data directory. etcdutl does the work. Except on Windows, it replaces this process, so that
/// signals reach it directly.
/// </summary>
internal static class EtcdutlForwarder
{
    private const string Program = "etcdutl";

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("snapshot restore", "<filename> [options]",
            "Runs etcdutl to restore a snapshot file into a data directory for one member of a new cluster",
            "etcdctl snapshot restore backup.db --data-dir default.etcd", RestoreFlags.AddAll, RunAsync),
        new("snapshot status", "<filename>",
            "Runs etcdutl to check a snapshot file, and to print its hash, revision, number of keys, size and storage version",
            "etcdctl --write-out=table snapshot status backup.db", _ => { }, RunAsync),
    ];

    /// <summary>
    /// Whether a command line is one of these commands, or "defrag" with --data-dir. They all run etcdutl, and ignore the
    /// variables and flags for connections.
    /// </summary>
    public static bool Includes(CtlCommand command, FlagSet flags) =>
        All.Contains(command) || (command.Path == "defrag" && flags.Get(MaintenanceCommands.DataDir).Length > 0);

    /// <summary>Returns the arguments for etcdutl: the command with its own flags, and the output format.</summary>
    public static IReadOnlyList<string> ArgumentsOf(CtlCommand command, FlagSet flags, IReadOnlyList<string> positional)
    {
        var own = new FlagSet();
        command.Flags(own);
        IEnumerable<FlagSet.Flag> passed = own.Add(CommonFlags.Format).All.Except([EndpointCommands.AllMembers.Definition]);
        return [.. command.Words, .. flags.ToArguments(passed), "--", .. positional];
    }

    public static Task<int> RunAsync(CtlContext context)
    {
        // The etcdutl beside this program comes first, because it belongs to the same release.
        string beside = Path.Combine(AppContext.BaseDirectory, OperatingSystem.IsWindows() ? $"{Program}.exe" : Program);
        string program = File.Exists(beside) ? beside : Program;
        string? error = ChildProcess.Replace([program, .. ArgumentsOf(context.Command, context.Flags, context.Arguments)]);
        throw new CommandException(ExitCodes.Error, error is not null
            ? $"cannot run {program}: {error}"
            : $"`etcdctl {context.Command.Path}` needs the program {Program}, which is neither in "
                + $"{Path.GetDirectoryName(beside)} nor in PATH; install it from the same release, and retry the command");
    }
}
