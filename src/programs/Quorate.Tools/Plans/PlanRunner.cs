using Quorate.Admin.Plans;
using Quorate.CommandLine;

namespace Quorate.Tools.Plans;

/// <summary>
/// Shows the review of a plan, asks for confirmation, and reports on its writes, for an undo, an import, a copy and a rename.
/// </summary>
internal sealed class PlanRunner : IDisposable
{
    private readonly long? _givenStart;

    public PlanRunner(PrefixCommandContext context, PlanKind kind, LeasePolicy leases)
    {
        Kind = kind;
        _givenStart = context.Flags.Get(WayBack.Start);
        NewLeaseTtl = leases.NewTtl;
        Output = new(kind, context.Terminal, context.IsJson, leases.NewTtl);
        Approval = new(context, Output);
    }

    public PlanKind Kind { get; }

    public TimeSpan? NewLeaseTtl { get; }

    public PlanOutput Output { get; }

    public PlanApproval Approval { get; }

    public void Dispose() => Output.Flush();

    /// <summary>Prints the notes on a plan.</summary>
    /// <param name="obstacles">Those that the command has found by itself.</param>
    /// <exception cref="CommandException">The plan has an obstacle.</exception>
    public async Task ReviewAsync(PlanReview review, IEnumerable<string> obstacles, CancellationToken cancellation)
    {
        foreach (string note in review.Notes(OptionNames.Flags))
        {
            Output.Say(note);
        }

        string[] all =
            [.. obstacles, .. await review.FindObstaclesAsync(!Approval.IsUnattended, cancellation).ConfigureAwait(false)];
        if (all.Length > 0)
        {
            throw new CommandException(ExitCodes.Error, string.Join('\n', ["nothing was written.", .. all]));
        }
    }

    /// <summary>
    /// Prints the commands that continue and that go back. That precedes the first write, because the process may be killed at
    /// any time.
    /// </summary>
    /// <param name="head">The current revision.</param>
    /// <returns>What to say when the plan is written; null if this is the way back itself.</returns>
    public string? Announce(PlanCommands commands, long head)
    {
        if (Kind == PlanKind.Reverse)
        {
            Output.Say($"Writing. If this is interrupted, this command continues:\n{commands.Write}");
            return null;
        }

        // A resumed run keeps the start of the first one, so that the way back covers both.
        long start = _givenStart ?? head;
        Output.Say("Writing. If this is interrupted, the first command continues, and the second one goes back:\n"
            + $"{commands.Resume(start)}\n{commands.Reverse(start)}");
        return $"To undo this {Kind.Command}, as long as revision {commands.OldestRevision ?? start} is not compacted:\n"
            + commands.Reverse(start);
    }

    /// <summary>Waits for the writes of a plan, and prints their result and how to undo them.</summary>
    /// <param name="before">A revision before the first write.</param>
    /// <param name="wayBack">From <see cref="Announce"/>.</param>
    /// <exception cref="CommandException">The plan was written only in part.</exception>
    public async Task FinishAsync(Task writing, PlanWriter writer, long before, string? wayBack)
    {
        await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Output.EndWriting(writing.IsCanceled ? new OperationCanceledException() : writing.Exception?.InnerException, json =>
        {
            json.WriteNumber("revisionBefore", before);
            json.WriteNumber("revisionAfter", Math.Max(before, writer.LastRevision));
            json.WriteString("newLease", writer.NewLease == 0 ? null : GoText.LeaseId(writer.NewLease));
        });
        if (writer.NewLease != 0)
        {
            Output.Say($"The new lease is {GoText.LeaseId(writer.NewLease)}. Its keys are deleted unless somebody renews it.");
        }

        try
        {
            await writing.ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Kind is EtcdErrorKind.LimitExceeded or EtcdErrorKind.NoSpace)
        {
            throw new CommandException(ExitCodes.Error, $"{error.Message}\n"
                + "Raise the limit, the quota or the members' memory, whichever is used up, and continue with the first command "
                + $"above. {Kind.SpaceAdvice}");
        }

        if (Output.Written > 0 && wayBack is not null)
        {
            Output.Say(wayBack);
        }

        if (Output.Skipped > 0)
        {
            throw new CommandException(ExitCodes.Error,
                $"{ValueText.Keys(Output.Skipped)} of the plan had to be skipped; a new plan shows what is left");
        }
    }
}
