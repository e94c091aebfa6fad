using Quorate.CommandLine;

namespace Quorate.Etcdctl.Commands;

/// <summary>A command of etcdctl with its implementation.</summary>
internal sealed record CtlCommand(string Path, string Usage, string Description, string Example, Action<FlagSet> Flags,
    Func<CtlContext, Task<int>> Run) : CommandEntry(Path, Usage, Description, Example, Flags)
{
    /// <summary>
    /// Whether --command-timeout limits the unary calls of the command by default. If not, such a call waits until a member
    /// answers, unless the command gives it a time limit of its own (spec 07 §4.3).
    /// </summary>
    public bool HasTimeout => Words[0] switch
    {
        "txn" or "watch" or "user" or "role" or "lock" or "elect" or "make-mirror" or "check" or "snapshot" => false,
        "lease" => Words[1] is "grant" or "revoke",
        _ => true,
    };
}
