using Quorate.CommandLine;

namespace Quorate.Proxy.Commands;

/// <summary>A sub-command of etcd whose only command is "start".</summary>
/// <param name="Summary">A short description for the help text.</param>
/// <param name="Declare">Adds the flags of "start".</param>
/// <param name="StartAsync">
/// Runs the command until it ends and returns the exit code. The parameters are the flags and, for the log, all arguments.
/// </param>
internal sealed record SubCommand(string Name, string Summary, Action<FlagSet> Declare,
    Func<FlagSet, IReadOnlyList<string>, Task<int>> StartAsync)
{
    /// <summary>Returns the help for "start" or for the sub-command itself, in etcd's layout.</summary>
    public string Help(bool isStart, FlagSet flags) => isStart ? $"""
        Usage:
          etcd {Name} start [flags]

        Flags:
        {HelpText.Lines(flags.All)}
        """ : $"""
        Usage:
          etcd {Name} [command]

        Available Commands:
          start       {Summary}

        Flags:
        {HelpText.Lines(flags.All)}
        Use "etcd {Name} [command] --help" for more information about a command.
        """;
}
