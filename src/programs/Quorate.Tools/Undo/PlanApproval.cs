using Quorate.Admin.Undo;
using Quorate.CommandLine;

namespace Quorate.Tools.Undo;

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

    /// <summary>Whether nobody reviews the plan before it is written.</summary>
    public bool IsUnattended { get; } = context.Flags.Get(Yes) && context.Flags.Get(DryRun)
        ? throw CommandException.BadArguments("give --yes or --dry-run, not both") : context.Flags.Get(Yes);

    /// <summary>Returns the flags that identify a plan.</summary>
    public static string[] Identify(long revision, PlanDigest digest) =>
        [$"--{Revision.Name}={revision}", $"--{Digest.Name}={digest}"];

    /// <summary>Returns true if the plan is to be written, and false after a dry run.</summary>
    /// <param name="repeat">The command line that writes the same plan later.</param>
    /// <exception cref="CommandException">The user has declined, or cannot be asked.</exception>
    public bool IsGiven(string repeat)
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

        context.Terminal.Error.Write($"Write {ValueText.Keys(output.Writes)}? Type yes: ");
        return keyboard.ReadLine()?.Trim().ToUpperInvariant() is "YES" or "Y" ? true
            : throw new CommandException(ExitCodes.Error, "nothing was written");
    }
}
