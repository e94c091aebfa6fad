using Quorate.CommandLine;

namespace Quorate.Proxy.Commands;

/// <summary>A sub-command of etcd whose only command is "start".</summary>
/// <param name="Summary">A short description for the help text.</param>
/// <param name="Flags">Creates the flags with their default values.</param>
/// <param name="StartAsync">
/// Runs the command until it ends and returns the exit code. The parameters are the flags and, for the log, all arguments.
/// </param>
internal sealed record SubCommand(string Name, string Summary, Func<FlagSet> Flags,
    Func<FlagSet, IReadOnlyList<string>, Task<int>> StartAsync);
