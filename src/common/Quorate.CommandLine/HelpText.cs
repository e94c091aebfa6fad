using System.Globalization;
using System.Text;

namespace Quorate.CommandLine;

/// <summary>The help for a program and its commands, as text for the terminal and as a Markdown page.</summary>
internal static class HelpText
{
    private static readonly Flag<bool> s_markdown = Flag.Boolean("markdown",
        "Print the manual of all commands as a Markdown page");

    /// <summary>Adds the flags of the command "help".</summary>
    public static void Flags(FlagSet flags) =>
        flags.Add(s_markdown);

    /// <summary>Returns the output of the command "help".</summary>
    public static string For<T>(CommandTable<T> table, FlagSet flags, IReadOnlyList<string> words)
        where T : CommandEntry
    {
        if (flags.Get(s_markdown))
        {
            return Manual(table);
        }

        try
        {
            (T? command, IReadOnlyList<string> group, _) = table.Find(words);
            return Of(table, command, group);
        }
        catch (CommandException)
        {
            Console.Error.WriteLine($"Unknown help topic [{string.Join(' ', words.Select(word => $"`{word}`"))}]");
            return Of(table, []);
        }
    }

    /// <summary>Returns the help for a command or, if it is null, for a group of commands.</summary>
    public static string Of<T>(CommandTable<T> table, T? command, IReadOnlyList<string> group)
        where T : CommandEntry =>
        command is null ? Of(table, group) : Of(table, command);

    /// <summary>
    /// Returns the help for a command. It lists the global flags, apart from --help, only if the program has no command "options"
    /// that shows them.
    /// </summary>
    public static string Of<T>(CommandTable<T> table, T command)
        where T : CommandEntry
    {
        string usage = command.Usage.Length == 0 ? "" : " " + command.Usage;
        var flags = new FlagSet();
        command.Flags(flags);
        IEnumerable<FlagSet.Flag> own = flags.Add(table.GlobalFlags().All.Where(flag => flag.Name == CommonFlags.Help.Name)).All;
        return $"{command.Description}\n\nUsage:\n  {table.Program} {command.Path}{usage} [flags]\n\n"
            + $"Example:\n  {command.Example}\n\nFlags:\n{Lines(own)}\n{Ending(table)}";
    }

    /// <summary>Returns the help for a group of commands. For an empty group, returns that of the program.</summary>
    public static string Of<T>(CommandTable<T> table, IReadOnlyList<string> group)
        where T : CommandEntry
    {
        var text = new StringBuilder();
        if (group.Count == 0)
        {
            text.Append(CultureInfo.InvariantCulture, $"{table.Description}\n\nUsage:\n  {table.Program} [command]\n");
            foreach (CommandSection section in table.Sections)
            {
                text.Append(CultureInfo.InvariantCulture, $"\n{section.Title}:\n{Columns(section.Words)}");
            }

            if (table.MostUsedFlags.Count > 0)
            {
                text.Append(CultureInfo.InvariantCulture, $"\nCommon flags:\n{Columns(table.MostUsedFlags.Select(Row))}");
            }
        }
        else
        {
            string words = string.Join(' ', group);
            string what = table.Sections.SelectMany(section => section.Words).First(each => each.Word == group[0]).Description;
            text.Append(CultureInfo.InvariantCulture, $"{what}\n\nUsage:\n  {table.Program} {words} [command]\n\nCommands:\n");
            text.Append(Columns(table.Under(group)
                .Select(command => (string.Join(' ', command.Words.Skip(group.Count)), command.Description))));
        }

        string path = string.Join(' ', [table.Program, .. group]);
        return text.Append(CultureInfo.InvariantCulture,
            $"\nUse \"{path} [command] --help\" for more information about a command.\n{Ending(table)}").ToString();
    }

    /// <summary>Formats flags with their types, descriptions and default values.</summary>
    public static string Lines(IEnumerable<FlagSet.Flag> flags) =>
        Columns(flags.OrderBy(flag => flag.Name, StringComparer.Ordinal).Select(Row));

    private static (string Name, string Text) Row(FlagSet.Flag flag) =>
        ((flag.ShortName == '\0' ? "    " : $"-{flag.ShortName}, ") + $"--{flag.Name}{TypeOf(flag)}",
            flag.Description + DefaultOf(flag));

    /// <summary>Returns the manual of all commands as a Markdown page, which can be converted to a man page.</summary>
    private static string Manual<T>(CommandTable<T> table)
        where T : CommandEntry
    {
        var text = new StringBuilder($"# {table.Program}\n\n{table.Description}\n\n"
            + $"This page is what `{table.Program} help --markdown` prints.\n");
        foreach (CommandSection section in table.Sections)
        {
            text.Append(CultureInfo.InvariantCulture, $"\n## {section.Title}\n");
            foreach (T command in section.Words.SelectMany(each => table.Under([each.Word])))
            {
                string usage = command.Usage.Length == 0 ? "" : " " + command.Usage;
                text.Append(CultureInfo.InvariantCulture, $"\n### {command.Path}\n\n{EscapeMarkdown(command.Description)}.\n\n");
                text.Append(CultureInfo.InvariantCulture,
                    $"    {table.Program} {command.Path}{usage}\n\nFor example:\n\n    {command.Example}\n");
                var own = new FlagSet();
                command.Flags(own);
                text.Append(MarkdownRows(own));
            }
        }

        return text.Append(CultureInfo.InvariantCulture,
            $"\n## Flags of every command\n{MarkdownRows(table.GlobalFlags())}").ToString();
    }

    private static string Ending<T>(CommandTable<T> table)
        where T : CommandEntry =>
        table.Commands.Any(command => command.Path == "options")
            ? $"Use \"{table.Program} options\" for a list of global command-line options (applies to all commands).\n"
            : $"\nFlags of every command:\n{Lines(table.GlobalFlags().All)}";

    private static string Columns(IEnumerable<(string Name, string Text)> rows)
    {
        (string Name, string Text)[] all = [.. rows];
        int width = all.Max(row => row.Name.Length) + 3;
        return string.Concat(all.Select(row => $"  {row.Name.PadRight(width)}{row.Text}\n"));
    }

    private static string MarkdownRows(FlagSet flags)
    {
        FlagSet.Flag[] all = [.. flags.All.OrderBy(flag => flag.Name, StringComparer.Ordinal)];
        return all.Length == 0 ? "" : "\n| flag | default | |\n|---|---|---|\n" + string.Concat(all.Select(MarkdownRow));
    }

    private static string MarkdownRow(FlagSet.Flag flag)
    {
        string shortName = flag.ShortName == '\0' ? "" : $"`-{flag.ShortName}`, ";
        string value = flag.Default.Length == 0 ? "" : $"`{flag.Default}`";
        return $"| {shortName}`--{flag.Name}` | {value} | {EscapeMarkdown(flag.Description)} |\n";
    }

    /// <summary>
    /// Escapes bars and opening angle brackets. In Markdown, a bar would end a table cell, and a placeholder in angle brackets
    /// would disappear as an HTML tag.
    /// </summary>
    private static string EscapeMarkdown(string text) =>
        text.Replace("|", "\\|", StringComparison.Ordinal).Replace("<", "\\<", StringComparison.Ordinal);

    private static string TypeOf(FlagSet.Flag flag) => flag.Kind switch
    {
        FlagSet.Kind.Boolean => "",
        FlagSet.Kind.Integer or FlagSet.Kind.Bytes or FlagSet.Kind.Seconds => " int",
        FlagSet.Kind.Unsigned => " uint",
        FlagSet.Kind.Duration => " duration",
        FlagSet.Kind.List or FlagSet.Kind.Endpoints => " strings",
        _ => " string",
    };

    private static string DefaultOf(FlagSet.Flag flag) => flag switch
    {
        { Default: "" or "false" or "0" } => "",
        { Kind: FlagSet.Kind.Text } => $" (default \"{flag.Default}\")",
        { Kind: FlagSet.Kind.List or FlagSet.Kind.Endpoints } => $" (default [{flag.Default}])",
        _ => $" (default {flag.Default})",
    };
}
