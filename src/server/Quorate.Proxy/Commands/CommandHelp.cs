using System.Text;
using Quorate.CommandLine;

namespace Quorate.Proxy.Commands;

/// <summary>The help texts of the sub-commands, in etcd's layout.</summary>
internal static class CommandHelp
{
    public static string OfGroup(SubCommand command, FlagSet flags) => $"""
        Usage:
          etcd {command.Name} [command]

        Available Commands:
          start       {command.Summary}

        Flags:
        {List(flags)}
        Use "etcd {command.Name} [command] --help" for more information about a command.
        """;

    public static string OfStart(SubCommand command, FlagSet flags) => $"""
        Usage:
          etcd {command.Name} start [flags]

        Flags:
        {List(flags)}
        """;

    private static string List(FlagSet flags)
    {
        (string Name, string Text)[] lines = [.. flags.All.OrderBy(flag => flag.Name, StringComparer.Ordinal)
            .Select(flag => (NameOf(flag), flag.Description + Default(flag)))];
        int width = lines.Max(line => line.Name.Length) + 3;
        var text = new StringBuilder();
        foreach ((string name, string description) in lines)
        {
            text.Append(name.PadRight(width)).Append(description).Append('\n');
        }

        return text.ToString();
    }

    private static string NameOf(FlagSet.Flag flag) =>
        $"  {(flag.ShortName == '\0' ? "   " : $"-{flag.ShortName},")} --{flag.Name}{TypeOf(flag)}";

    private static string TypeOf(FlagSet.Flag flag) => flag.Kind switch
    {
        FlagSet.Kind.Boolean => "",
        FlagSet.Kind.Integer or FlagSet.Kind.Bytes or FlagSet.Kind.Seconds => " int",
        FlagSet.Kind.Duration => " duration",
        FlagSet.Kind.List or FlagSet.Kind.Endpoints => " strings",
        _ => " string",
    };

    private static string Default(FlagSet.Flag flag)
    {
        if (flag.Default is "" or "false" or "0")
        {
            return "";
        }

        return flag.Kind switch
        {
            FlagSet.Kind.List or FlagSet.Kind.Endpoints => $" (default [{flag.Default}])",
            FlagSet.Kind.Text => $" (default \"{flag.Default}\")",
            _ => $" (default {flag.Default})",
        };
    }
}
