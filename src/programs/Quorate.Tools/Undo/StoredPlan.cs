using Quorate.Admin.Plans;
using Quorate.CommandLine;

namespace Quorate.Tools.Undo;

/// <summary>The plan of an undo or an import, whose steps wait in a temporary file between being shown and written.</summary>
internal sealed class StoredPlan(PlanRunner runner, LivePrefixClient live, PlanReview review) : IDisposable
{
    private readonly PlanFile _writes = new();

    public static async Task<StoredPlan> BeginAsync(PlanRunner runner, LivePrefixClient live, CancellationToken cancellation) =>
        new(runner, live, await PlanReview.BeginAsync(live, runner.Kind, runner.NewLeaseTtl, cancellation).ConfigureAwait(false));

    /// <summary>Prints steps, and saves those that change a key. It writes nothing to the cluster.</summary>
    public async Task AddAsync(IAsyncEnumerable<PlanStep> steps)
    {
        await foreach (PlanStep step in steps.ConfigureAwait(false))
        {
            runner.Output.ShowPlanned(step);
            if (step.Writes)
            {
                _writes.Add(step);
            }
            else
            {
                review.Add(step);
            }
        }
    }

    /// <summary>Reviews the steps, asks for confirmation, and writes them.</summary>
    /// <param name="repeat">
    /// The command line that writes the same steps, which is suggested after a dry run and for an interrupted run.
    /// </param>
    /// <param name="check">Checks that the plan still holds after the user has answered, which may have taken any time.</param>
    /// <exception cref="CommandException">The plan has an obstacle, was not confirmed, or was written only in part.</exception>
    public async Task ApplyAsync(string repeat, Func<Task>? check, CancellationToken cancellation)
    {
        foreach (PlanStep step in _writes.Read())
        {
            review.Add(step);
        }

        await runner.ReviewAsync(review, [], cancellation).ConfigureAwait(false);
        if (_writes.Count == 0 || !runner.Approval.IsGiven(repeat))
        {
            return;
        }

        try
        {
            if (check is not null && !runner.Approval.IsUnattended)
            {
                await check().ConfigureAwait(false);
            }

            // The commands to continue and to go back are printed before the first write, because the process may be killed at
            // any time.
            long before = (await live.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;
            runner.Output.Say("Writing. If this is interrupted, the first command continues, and the second one goes back:\n"
                + $"{repeat}\n{runner.Reverse(review, [live.Prefix], before, until: 0)}");
            var writer = new PlanWriter(live, runner.NewLeaseTtl, runner.Output.ShowDone) { IsStrict = runner.Kind.IsStrict };
            await runner.FinishAsync(writer.WriteAsync(_writes.Read().ToAsyncEnumerable(), cancellation), writer, review, before,
                [live.Prefix]).ConfigureAwait(false);
        }
        catch (PlanStoppedException error)
        {
            throw runner.Output.Stopped(error);
        }
    }

    public void Dispose() => _writes.Dispose();
}
