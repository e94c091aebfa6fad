using Quorate.Admin.Plans;
using Quorate.CommandLine;

namespace Quorate.Tools.Plans;

/// <summary>Decides whether a plan that was shown is written: by the flags, or by asking the user.</summary>
internal sealed class PlanApproval(PrefixCommandContext context, PlanOutput output)
{
    public static readonly Flag<bool> DryRun = Flag.Boolean("dry-run",
        "Change nothing; print the planned writes, and a command that applies them without overwriting later changes");
    public static readonly Flag<bool> Yes = Flag.Boolean("yes",
        "Perform the planned writes without asking for confirmation; required if there is no terminal", 'y');
    public static readonly Flag<long?> Revision = RevisionOrTime.RevisionFlag("plan-revision",
        "Revision at which an earlier plan was made. If one of its keys was changed after that, nothing is written");
    public static readonly Flag<PlanDigest?> Digest = Flag.Text("plan-digest", "",
        "Digest of an earlier plan, which also reveals deleted keys, and works after a compaction. If it differs, nothing is "
        + "written").Where(text => text.Length == 0 || PlanDigest.Parse(text) is not null, "must be the digest of a plan")
        .Select(PlanDigest.Parse);
    public static readonly Flag<bool> ExitCode = Flag.Boolean("exit-code",
        $"With --dry-run, exit with {ExitCodes.Differs} if the import would write anything, and with 0 if it would not");

    /// <summary>Whether nobody reviews the plan before it is written.</summary>
    public bool IsUnattended { get; } = context.Flags.Get(Yes) && context.Flags.Get(DryRun)
        ? throw CommandException.BadArguments("give --yes or --dry-run, not both") : context.Flags.Get(Yes);

    /// <summary>Whether the exit code says if the plan has writes.</summary>
    public static bool ReportsDifference(FlagSet flags) => flags.Get(ExitCode) && !flags.Get(DryRun)
        ? throw CommandException.BadArguments("--exit-code needs --dry-run") : flags.Get(ExitCode);

    /// <summary>Returns the flags that identify a plan.</summary>
    public static string[] Identify(long revision, PlanDigest digest) =>
        [$"--{Revision.Name}={revision}", $"--{Digest.Name}={digest}"];

    /// <summary>Returns true if the plan is to be written, and false after a dry run.</summary>
    /// <param name="repeat">The command line that writes the same plan later.</param>
    /// <param name="question">What the user is asked; by default, whether to write the plan's keys.</param>
    /// <exception cref="CommandException">The user has declined, or cannot be asked.</exception>
    public bool IsGiven(string repeat, string? question = null)
    {
        if (IsUnattended)
        {
            return true;
        }

        if (context.Flags.Get(DryRun) || context.Terminal.Keyboard is not { } keyboard)
        {
            output.Say($"This command writes the plan, and overwrites nothing that is changed until then:\n{repeat}");
            return context.Flags.Get(DryRun) ? false
                : throw new CommandException(ExitCodes.Error, "nothing was written: without a terminal, --yes is required");
        }

        question ??= $"Write {ValueText.Keys(output.Writes)}?";
        context.Terminal.Error.Write($"{question} Type yes: ");
        return keyboard.ReadLine()?.Trim().ToUpperInvariant() is "YES" or "Y" ? true
            : throw new CommandException(ExitCodes.Error, "nothing was written");
    }
}
