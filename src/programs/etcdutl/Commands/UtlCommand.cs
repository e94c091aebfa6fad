using Quorate.CommandLine;

namespace Quorate.Etcdutl.Commands;

/// <summary>A command of etcdutl, and what it does.</summary>
internal sealed record UtlCommand(string Path, string Usage, string Description, string Example, Action<FlagSet> Flags,
    Func<UtlContext, int> Run) : CommandEntry(Path, Usage, Description, Example, Flags);
