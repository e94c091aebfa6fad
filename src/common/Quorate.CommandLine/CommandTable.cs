using Quorate.Diagnostics.Text;
using Quorate.Protocol.Transport;

namespace Quorate.CommandLine;

/// <summary>The commands of a program. It finds the command for a command line by the rules of Go's tools (spec 07 §1).</summary>
/// <typeparam name="T">The program's type for commands.</typeparam>
/// <param name="program">The name of the program.</param>
/// <param name="globals">Creates the flags that every command has, including "help".</param>
/// <param name="elsewhere">Commands that moved to another program, each with the command to use instead.</param>
internal sealed class CommandTable<T>(string program, string description, IReadOnlyList<CommandSection> sections,
    IReadOnlyList<T> commands, Func<FlagSet> globals, IReadOnlyDictionary<string, string>? elsewhere = null)
    where T : CommandEntry
{
    public string Program => program;

    public string Description => description;

    public IReadOnlyList<CommandSection> Sections => sections;

    public IReadOnlyList<T> Commands => commands;

    /// <summary>The global flags that the program's help shows. The command "options" lists all of them.</summary>
    internal IReadOnlyList<FlagSet.Flag> MostUsedFlags { get; init; } = [];

    public FlagSet GlobalFlags() => globals();

    /// <summary>Returns all flags of a command: its own and the global ones.</summary>
    public FlagSet FlagsOf(T command)
    {
        FlagSet flags = globals();
        command.Flags(flags);
        return flags;
    }

    /// <summary>
    /// Returns the flags that all commands of a group have, such as --cluster of "endpoint". These flags may precede the last
    /// word of the command.
    /// </summary>
    internal FlagSet FlagsOfGroup(IReadOnlyList<string> group)
    {
        if (group.Count == 0)
        {
            return globals();
        }

        FlagSet[] all = [.. Under(group).Select(FlagsOf)];
        return new FlagSet().Add(all[0].All.Where(flag =>
            all.All(other => other.All.Any(each => each.Name == flag.Name && each.Kind == flag.Kind))));
    }

    /// <summary>Finds the command that the words name. Words may be abbreviated, and flags may be anywhere among them.</summary>
    /// <returns>
    /// The command, or null if the words name only a group of commands; the words that were found, unabbreviated; and the
    /// remaining arguments.
    /// </returns>
    /// <exception cref="CommandException">A word names no command.</exception>
    public (T? Command, IReadOnlyList<string> Group, IReadOnlyList<string> Others) Find(IReadOnlyList<string> arguments)
    {
        List<string> rest = [.. arguments], path = [];
        while (Exactly(path) is null && PlaceOfWord(FlagsOfGroup(path), rest) is >= 0 and int place)
        {
            path.Add(NextWord(path, rest[place]) ?? throw Unknown(path, rest[place]));
            rest.RemoveAt(place);
        }

        return (Exactly(path), path, rest);
    }

    /// <summary>Returns the commands of a group. For an empty group, returns all commands.</summary>
    public IEnumerable<T> Under(IReadOnlyList<string> group) =>
        commands.Where(command => command.Words.Length >= group.Count && command.Words.Take(group.Count).SequenceEqual(group));

    private T? Exactly(IReadOnlyList<string> path) => commands.FirstOrDefault(command => command.Words.SequenceEqual(path));

    private string? NextWord(IReadOnlyList<string> path, string typed)
    {
        string[] words = [.. Under(path).Where(command => command.Words.Length > path.Count)
            .Select(command => command.Words[path.Count]).Distinct()];
        string[] matching = words.Contains(typed) ? [typed]
            : [.. words.Where(word => typed.Length > 0 && word.StartsWith(typed, StringComparison.Ordinal))];
        if (matching.Length > 1)
        {
            matching = [.. matching.Where(word => Exactly([.. path, word]) is not { YieldsAbbreviations: true })];
        }

        return matching.Length == 1 ? matching[0] : null;
    }

    /// <summary>
    /// Returns the position of the first argument that is neither a flag nor a flag's value; -1 if there is none before the end
    /// or a "--".
    /// </summary>
    private static int PlaceOfWord(FlagSet known, List<string> arguments)
    {
        for (int index = 0; index < arguments.Count && arguments[index] != "--"; index++)
        {
            if (arguments[index] is not ['-', _, ..])
            {
                return index;
            }

            index += TakesNext(known, arguments[index]) ? 1 : 0;
        }

        return -1;
    }

    /// <summary>
    /// Whether the next argument is the value of a flag. An unknown flag is assumed to have a value, because it may belong to the
    /// command, which is not yet known.
    /// </summary>
    private static bool TakesNext(FlagSet known, string argument)
    {
        if (argument.Contains('=', StringComparison.Ordinal))
        {
            return false;
        }

        bool isLong = argument.StartsWith("--", StringComparison.Ordinal);
        FlagSet.Flag? flag = known.All.FirstOrDefault(each => isLong ? argument == "--" + each.Name
            : argument == "-" + each.ShortName);
        return flag is null ? isLong || argument.Length == 2 : flag.Kind != FlagSet.Kind.Boolean;
    }

    /// <summary>
    /// Creates the error for an unknown command. It applies to sub-commands, too: a script with a mistyped command must fail.
    /// </summary>
    private CommandException Unknown(List<string> path, string typed)
    {
        string known = string.Join(' ', [program, .. path]);
        string? other = elsewhere?.GetValueOrDefault(string.Join(' ', [.. path, typed]));
        string hint = other is null ? Suggestions(path, typed) : $": use `{other}`";
        return new CommandException(ExitCodes.Error,
            $"unknown command {GoText.Quote(UrlLogin.Hide(typed))} for \"{known}\"{hint}\nRun '{known} --help' for usage.");
    }

    /// <summary>Suggests commands with similar names.</summary>
    private string Suggestions(IReadOnlyList<string> path, string word)
    {
        string[] alike = [.. Under(path).Select(command => command.Words[path.Count]).Distinct().Order(StringComparer.Ordinal)
            .Where(name => EditDistance.Between(word, name) <= 2 || name.StartsWith(word, StringComparison.OrdinalIgnoreCase))];
        return alike.Length == 0 ? "" : "\n\nDid you mean this?\n" + string.Concat(alike.Select(name => $"\t{name}\n"));
    }
}
