using Quorate.Admin.Exports;
using Quorate.Admin.Undo;
using Quorate.CommandLine;

namespace Quorate.Tools.Undo;

/// <summary>
/// Shows the plan of an undo or an import, which is its list of writes, checks that the cluster has room for it, asks for
/// confirmation, and writes it.
/// </summary>
internal sealed class PlanRunner : IDisposable
{
    private readonly PlanKind _kind;
    private readonly LeasePolicy _leases;
    private readonly SuggestedCommands _commands;
    private readonly PlanApproval _approval;
    private readonly PlanFile _plan;

    public PlanRunner(PrefixCommandContext context, PlanKind kind, LeasePolicy leases)
    {
        (_kind, _leases, _commands) = (kind, leases, new(context));
        Output = new(kind, context.Terminal, context.IsJson, leases.NewTtl);
        _approval = new(context, Output);
        _plan = new();
    }

    public PlanOutput Output { get; }

    public bool IsUnattended => _approval.IsUnattended;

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
    /// <param name="check">Checks that the plan still holds after the user has answered, which may have taken any time.</param>
    /// <exception cref="CommandException">The plan does not fit, was not confirmed, or was written only in part.</exception>
    public async Task ApplyAsync(LivePrefixClient live, string repeat, Func<Task>? check, CancellationToken cancellation)
    {
        Output.ExplainLeases();
        if (_plan.Count == 0)
        {
            return;
        }

        UndoCapacityCheck capacity = await UndoCapacityCheck.ReadAsync(live.Client, cancellation).ConfigureAwait(false);
        foreach (UndoStep step in _plan.Read())
        {
            capacity.Add(step);
        }

        if (await capacity.FindObstaclesAsync(cancellation).ConfigureAwait(false) is [_, ..] obstacles)
        {
            throw PlanOutput.DoesNotFit([.. obstacles, _kind.SpaceAdvice]);
        }

        var writer = new UndoWriter(live, _leases.NewTtl, Output.ShowDone) { IsStrict = _kind.IsStrict };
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

        if (!_approval.IsGiven(repeat))
        {
            return;
        }

        try
        {
            if (check is not null && !IsUnattended)
            {
                await check().ConfigureAwait(false);
            }

            await WriteAsync(live, writer, repeat, cancellation).ConfigureAwait(false);
        }
        catch (PlanStoppedException error)
        {
            throw Output.Stopped(error);
        }

        if (Output.Skipped > 0)
        {
            throw new CommandException(ExitCodes.Error,
                $"{PlanOutput.Keys(Output.Skipped)} of the plan had to be skipped; a new plan shows what is left");
        }
    }

    private async Task CheckLargestAsync(UndoWriter writer, bool isPreview, CancellationToken cancellation)
    {
        if (_kind.IsStrict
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
        Task writing = writer.WriteAsync(_plan.Read().ToAsyncEnumerable(), cancellation);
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
                + $"above. {_kind.SpaceAdvice}");
        }

        if (Output.Written > 0)
        {
            Output.Say($"To undo this {_kind.Command}, as long as revision {before} is not compacted:\n"
                + _commands.Reverse(live.Prefix, before, writer.LastRevision, Output.HasLeases));
        }
    }
}
