using Quorate.Admin.Exports;
using Quorate.Admin.Undo;
using Quorate.CommandLine;

namespace Quorate.Tools.Undo;

/// <summary>
/// Shows the plan of an undo or an import, which is its list of writes, checks that the cluster has room for it, asks for
/// confirmation, and writes it.
/// </summary>
internal sealed class PlanRunner(PrefixCommandContext context, PlanKind kind, LeasePolicy leases) : IDisposable
{
    public static readonly Flag<bool> DryRun = Flag.Boolean("dry-run",
        "Change nothing; print the planned writes, and a command that applies them to the keys that have not changed since");
    public static readonly Flag<bool> Yes = Flag.Boolean("yes",
        "Perform the planned writes without asking for confirmation; required if there is no terminal", 'y');

    private readonly SuggestedCommands _commands = new(context);
    private readonly PlanFile _plan = context.Flags.Get(Yes) && context.Flags.Get(DryRun)
        ? throw CommandException.BadArguments("give --yes or --dry-run, not both") : new();

    public PlanOutput Output { get; } = new(kind, context.Terminal, context.IsJson, leases.NewTtl);

    public bool IsUnattended => context.Flags.Get(Yes);

    private bool IsDryRun => context.Flags.Get(DryRun);

    /// <summary>
    /// Prints the steps of a plan, and saves those that change a key for <c>ApplyAsync</c>. It writes nothing to the cluster.
    /// </summary>
    public async Task PlanAsync(IAsyncEnumerable<UndoStep> steps)
    {
        await foreach (UndoStep step in steps.ConfigureAwait(false))
        {
            Output.ShowPlanned(step);
            if (step.Writes)
            {
                _plan.Add(step);
            }
        }
    }

    public void Dispose()
    {
        _plan.Dispose();
        Output.Flush();
    }

    /// <param name="repeat">
    /// The command line that writes the same steps, which is suggested after a dry run and for an interrupted run.
    /// </param>
    /// <exception cref="CommandException">The plan does not fit, was not confirmed, or was written only in part.</exception>
    public async Task<int> ApplyAsync(LivePrefixClient live, string repeat, CancellationToken cancellation)
    {
        if (_plan.Count == 0)
        {
            return ExitCodes.Success;
        }

        UndoCapacityCheck capacity = await UndoCapacityCheck.ReadAsync(live.Client, cancellation).ConfigureAwait(false);
        foreach (UndoStep step in _plan.Read())
        {
            capacity.Add(step);
        }

        if (await capacity.FindObstaclesAsync(cancellation).ConfigureAwait(false) is [_, ..] obstacles)
        {
            throw new CommandException(ExitCodes.Error, string.Join('\n',
                ["the plan does not fit, and nothing was written.", .. obstacles, kind.SpaceAdvice]));
        }

        var writer = new UndoWriter(live, leases.NewTtl, Output.ShowDone);
        if (!IsUnattended)
        {
            await CheckLargestAsync(writer, isPreview: true, cancellation).ConfigureAwait(false);
        }

        if (_plan.FirstKubernetesKey is { } key)
        {
            Output.Say(_plan.KubernetesCount == _plan.Count ? KubernetesKeys.Warning
                : $"Keys that look like Kubernetes objects: {_plan.KubernetesCount} of {_plan.Count}, beginning with "
                    + $"{ValueText.Of(key)}. {KubernetesKeys.Advice}");
        }

        if (IsDryRun || (!IsUnattended && context.Terminal.Keyboard is null))
        {
            Output.Say($"This command writes the plan, and skips keys that are changed until then:\n{repeat}");
            return IsDryRun ? ExitCodes.Success
                : throw new CommandException(ExitCodes.Error, "nothing was written: without a terminal, --yes is required");
        }

        if (!IsUnattended && !Confirm(_plan.Count))
        {
            throw new CommandException(ExitCodes.Error, "nothing was written");
        }

        await WriteAsync(live, writer, repeat, cancellation).ConfigureAwait(false);
        return Output.Skipped == 0 ? ExitCodes.Success : throw new CommandException(ExitCodes.Error,
            $"{PlanOutput.Keys(Output.Skipped)} of the plan had to be skipped; a new plan shows what is left");
    }

    private bool Confirm(long count)
    {
        context.Terminal.Error.Write($"Write {PlanOutput.Keys(count)}? Type yes: ");
        return context.Terminal.Keyboard!.ReadLine()?.Trim().ToUpperInvariant() is "YES" or "Y";
    }

    private async Task CheckLargestAsync(UndoWriter writer, bool isPreview, CancellationToken cancellation)
    {
        if (kind.NeedsAllToFit
            && await writer.FindTooLargeAsync(_plan.Read(), isPreview, cancellation).ConfigureAwait(false) is { } large)
        {
            throw new CommandException(ExitCodes.Error,
                $"nothing was written: {ValueText.Of(large.Key)}, {ImportPlanner.DescribeTooLarge(large)}");
        }
    }

    private async Task WriteAsync(LivePrefixClient live, UndoWriter writer, string repeat, CancellationToken cancellation)
    {
        await CheckLargestAsync(writer, isPreview: false, cancellation).ConfigureAwait(false);

        // The commands to continue and to go back are printed before the first write, because the process may be killed at
        // any time.
        long before = (await live.ReadHeadAsync(cancellation).ConfigureAwait(false)).Revision;
        Output.Say($"Writing. If this is interrupted, the first command continues, and the second one goes back:\n"
            + $"{repeat}\n{_commands.Reverse(live.Prefix, before, 0, Output.HasLeases)}");
        bool isFinished = false;
        try
        {
            await writer.WriteAsync(_plan.Read(), cancellation).ConfigureAwait(false);
            isFinished = true;
        }
        catch (EtcdException error) when (error.Kind is EtcdErrorKind.LimitExceeded or EtcdErrorKind.NoSpace)
        {
            throw new CommandException(ExitCodes.Error, $"{error.Message}\n"
                + "Raise the limit, the quota or the members' memory, whichever is used up, and continue with the first command "
                + $"above. {kind.SpaceAdvice}");
        }
        finally
        {
            Output.EndWriting(before, writer, isFinished);
        }

        if (Output.Written > 0)
        {
            Output.Say($"To undo this {kind.Command}, as long as revision {before} is not compacted:\n"
                + _commands.Reverse(live.Prefix, before, writer.LastRevision, Output.HasLeases));
        }
    }
}
