using Quorate.CommandLine;

namespace Quorate.Tools.Plans;

/// <summary>The commands that a command with a plan suggests. They repeat its flags, but no password or token.</summary>
internal sealed class SuggestedCommands(PrefixCommandContext context)
{
    private static readonly FlagSet.Flag[] s_neverRepeated =
    [
        PlanApproval.Yes, PlanApproval.DryRun, ConnectionFlags.Password, ConnectionFlags.AuthJwtToken, CommonFlags.Format,
        CommonFlags.Help,
    ];

    /// <summary>
    /// Returns the command line that performs the writes of the plan that was just shown. It has the user's flags, and --yes.
    /// </summary>
    /// <param name="replaced">
    /// The given flags to leave out, because <paramref name="added"/> replaces them with flags that identify this very plan.
    /// </param>
    public string Repeat(string command, FlagSet.Flag[] replaced, string[] added) =>
        Unconfirmed(command, replaced, [.. added, "--yes"]);

    /// <summary>Like <see cref="Repeat"/>, but the command shows its plan and asks before it writes.</summary>
    public string Unconfirmed(string command, FlagSet.Flag[] replaced, string[] added) => Format(command,
        [.. Given(ConnectionFlags.Define().Concat(context.Flags.All).Except(replaced)), .. added], context.Arguments);

    /// <summary>Returns the user's command line with other arguments. It makes a new plan, and asks before it writes.</summary>
    public string Correct(string command, string[] arguments) => Format(command,
        [.. Given(ConnectionFlags.Define().Concat(context.Flags.All).Except([PlanApproval.Revision, PlanApproval.Digest]))],
        arguments);

    /// <summary>
    /// Returns the flags that were on the command line. Values from the environment are left out, because etcdctl refuses most
    /// flags while their variable is set.
    /// </summary>
    private IEnumerable<string> Given(IEnumerable<FlagSet.Flag> candidates)
    {
        FlagSet flags = context.Flags;
        foreach (FlagSet.Flag flag in candidates.Where(flags.IsOnCommandLine)
            .ExceptBy(s_neverRepeated.Select(flag => flag.Name), flag => flag.Name))
        {
            string value = flags.Text(flag.Name);
            value = flag == ConnectionFlags.User && !flags.IsOnCommandLine(ConnectionFlags.Password) ? value.Split(':')[0]
                : value;
            yield return flag.Kind == FlagSet.Kind.Boolean && value == "true" ? $"--{flag.Name}" : $"--{flag.Name}={value}";
        }
    }

    /// <summary>
    /// Returns assignments for the variables that chose the cluster. The user may have set them for this command only, and
    /// without them the suggested command would go to another cluster. Commands for etcdutl get none, because scripts recognize
    /// those lines by the word "etcdutl" at their start.
    /// </summary>
    private IEnumerable<string> Variables() => context.Program == "etcdutl" ? [] : ConnectionFlags.Define()
        .Where(flag => flag.Name is "endpoints" or "profile" or "discovery-srv" && context.Flags.IsSet(flag)
            && !context.Flags.IsOnCommandLine(flag))
        .Select(flag => $"{ConnectionFlags.Variable(flag.Name)}={ShellCommandText.Format(context.Flags.Text(flag.Name))} ");

    private string Format(string command, string[] flags, IReadOnlyList<string> arguments) =>
        $"  {string.Concat(Variables())}" + ShellCommandText.Format(
            [context.Program, .. command.Split(' '), .. flags,
                .. (string[])(arguments.Any(word => word is ['-', _, ..]) ? ["--"] : []), .. arguments]);
}
