using Quorate.Admin.Plans;
using Quorate.CommandLine;

namespace Quorate.Tools.Plans;

/// <summary>A plan whose steps wait in a temporary file between being shown and written.</summary>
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
    /// <param name="check">Checks that the plan still holds after the user has answered, which may have taken any time.</param>
    /// <exception cref="CommandException">The plan has an obstacle, was not confirmed, or was written only in part.</exception>
    public async Task ApplyAsync(PlanCommands commands, Func<Task>? check, CancellationToken cancellation)
    {
        foreach (PlanStep step in _writes.Read())
        {
            review.Add(step);
        }

        await runner.ReviewAsync(review, [], cancellation).ConfigureAwait(false);
        if (_writes.Count == 0 || !runner.Approval.IsGiven(commands.Write))
        {
            return;
        }

        try
        {
            if (check is not null && !runner.Approval.IsUnattended)
            {
                await check().ConfigureAwait(false);
            }

            long before = (await live.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;
            string? wayBack = runner.Announce(commands, before);
            var writer = new PlanWriter(live, runner.NewLeaseTtl, runner.Output.ShowDone) { IsStrict = runner.Kind.IsStrict };
            await runner.FinishAsync(writer.WriteAsync(_writes.Read().ToAsyncEnumerable(), cancellation), writer, before, wayBack)
                .ConfigureAwait(false);
        }
        catch (PlanStoppedException error)
        {
            throw runner.Output.Stopped(error);
        }
    }

    public void Dispose() => _writes.Dispose();
}
