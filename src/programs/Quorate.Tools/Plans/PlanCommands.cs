using Quorate.CommandLine;

namespace Quorate.Tools.Plans;

/// <summary>The command lines that write a plan that was shown, that resume it, and that go back from it.</summary>
/// <param name="replaced">The given flags to leave out, in favour of <paramref name="identity"/>.</param>
/// <param name="identity">The flags that identify this very plan.</param>
internal sealed class PlanCommands(PrefixCommandContext context, string command, FlagSet.Flag[] replaced, string[] identity)
{
    private readonly SuggestedCommands _commands = new(context);

    /// <summary>The oldest revision that the plan reads from the cluster; null if it reads only the present.</summary>
    public long? OldestRevision { get; init; }

    public string Write => _commands.Repeat(command, replaced, identity);

    /// <param name="start">The revision before the plan's first write.</param>
    public string Resume(long start) => _commands.Repeat(command, [.. replaced, WayBack.Start], WithStart(start));

    /// <inheritdoc cref="Resume"/>
    public string Reverse(long start) =>
        _commands.Unconfirmed(command, [.. replaced, WayBack.Start], [.. WithStart(start), $"--{WayBack.Reverse.Name}"]);

    private string[] WithStart(long start) => [.. identity, $"--{WayBack.Start.Name}={start}"];
}
