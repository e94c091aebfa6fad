using Quorate.CommandLine;
using Quorate.Tools;

namespace Quorate.Etcdctl.Commands;

/// <summary>A command of etcdctl with its implementation.</summary>
internal sealed record CtlCommand(string Path, string Usage, string Description, string Example, Action<FlagSet> Flags,
    Func<CtlContext, Task<int>> Run) : CommandEntry(Path, Usage, Description, Example, Flags)
{
    /// <summary>
    /// Whether --command-timeout limits the unary calls of the command. If not, such a call waits until a member answers, unless
    /// the command gives it a time limit of its own. Commands that stream or run a load have no limit. The others for which
    /// etcd ignores the flag (spec 07 §4.3) have one only if the user asks for it.
    /// </summary>
    public bool HasTimeout(FlagSet flags) => Words switch
    {
        ["watch" or "lock" or "elect" or "make-mirror"] or ["check", ..] => false,
        ["lease", "keep-alive"] when !flags.Get(LeaseCommands.Once) => false,
        ["txn" or "user" or "role" or "snapshot", ..] or ["lease", not ("grant" or "revoke")] =>
            ExplicitTimeout(flags) is not null,
        _ => true,
    };

    public CommandLifetime Lifetime(FlagSet flags) => Words switch
    {
        ["watch" or "lock" or "elect" or "make-mirror" or "console"] => CommandLifetime.Long,
        ["lease", "keep-alive"] when !flags.Get(LeaseCommands.Once) => CommandLifetime.Long,
        _ => CommandLifetime.Short,
    };

    public static TimeSpan? ExplicitTimeout(FlagSet flags) =>
        flags.IsSet(ConnectionFlags.CommandTimeout) && flags.Get(ConnectionFlags.CommandTimeout) is { Ticks: > 0 } timeout
            ? timeout : null;
}
