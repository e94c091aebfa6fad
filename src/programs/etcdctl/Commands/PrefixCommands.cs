using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;
using Quorate.Tools;
using Quorate.Tools.Plans;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands that work on a whole prefix: "changes", "undo", "export", "import", "copy" and "rename".</summary>
internal static class PrefixCommands
{
    public static readonly IReadOnlyList<CtlCommand> All =
    [
        Create("changes", "[prefix] [options]",
            "Lists past changes to the keys under a prefix, back to the last compaction. Times need a Quorate member, and "
            + "are ranges of six seconds. A --since before the first recorded time lists all changes. To read "
            + "changes from a backup, use \"etcdutl changes\"",
            "etcdctl changes /config/ --since 10m", ChangesCommand.Flags, ChangesCommand.RunAsync),
        Create("undo", "<prefix> [options]",
            "Reverts the keys under a prefix to an earlier state, after showing the planned writes. If that state is compacted, "
            + "read it from a backup with \"etcdutl undo\"",
            "etcdctl undo /config/ --revision 41", UndoCommand.Flags, UndoCommand.RunAsync),
        Create("export", "[prefix] [options]",
            "Writes the keys under a prefix at one revision as JSON, sorted and readable in a diff",
            "etcdctl export /config/ --out config.json", ExportCommand.Flags, ExportCommand.RunAsync),
        Create("import", "<file> [options]",
            "Writes the keys of a file from \"export\" or \"get -w json\", after checking the whole file and showing the planned "
            + "writes. The file - is standard input",
            "etcdctl import config.json --dest-prefix /production/ --dry-run", ImportCommand.Flags, ImportCommand.RunAsync),
        Create("copy", "<from> <to> [options]",
            "Copies a key, or all keys with a prefix, after showing the planned writes. By default, it skips keys with a lease",
            "etcdctl copy /staging/ /test/ --prefix", MoveCommand.CopyFlags, MoveCommand.CopyAsync),
        Create("rename", "<from> <to> [options]",
            "Renames a key, or all keys with a prefix, after showing the planned writes. The keys keep their leases. Up to 63 "
            + "keys and 1 MB move in one transaction; more are all copied and verified before the first is deleted",
            "etcdctl rename /staging/ /test/ --prefix", MoveCommand.RenameFlags, MoveCommand.RenameAsync),
    ];

    /// <summary>Makes a command that can show a plan, and ask before it writes.</summary>
    public static CtlCommand Create(string path, string usage, string description, string example,
        Func<FlagSet, FlagSet> addFlags, Func<PrefixCommandContext, Task<int>> run) => new(path, usage, description, example,
        flags => addFlags(flags).Add(ConnectionFlags.CommandTimeout.WithDefault(PrefixCommandContext.CommandTimeout)),
        context => RunAsync(context, run))
        {
            YieldsAbbreviations = true,
        };

    private static async Task<int> RunAsync(CtlContext context, Func<PrefixCommandContext, Task<int>> run)
    {
        using var progress = new ConsoleProgress(Console.Error.WriteLine);
        await using var output = new StreamWriter(Printer.Output, EscapingWriter.Utf8, leaveOpen: true);
        using StreamReader? keyboard = Input.IsTerminal ? new StreamReader(Input.Source, leaveOpen: true) : null;
        return await run(new PrefixCommandContext("etcdctl", context.Flags, context.Arguments,
            new(new EscapingWriter(output), Console.Error, keyboard, progress)
            {
                MergesStreams = !Console.IsOutputRedirected && !Console.IsErrorRedirected,
            },
            context.ConnectForPagesAsync)).ConfigureAwait(false);
    }
}
