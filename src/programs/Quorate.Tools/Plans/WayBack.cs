using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.CommandLine;

namespace Quorate.Tools.Plans;

/// <summary>What "undo", "import", "copy" and "rename" do with --reverse.</summary>
internal static class WayBack
{
    public static readonly Flag<bool> Reverse = Flag.Boolean("reverse",
        "Go back: revert the keys that this command has written since --start-revision, if they still hold what it wrote");
    public static readonly Flag<long?> Start = RevisionOrTime.RevisionFlag("start-revision",
        "Revision before the first write of an earlier run, as in the commands that it has printed for resuming and going back");

    /// <summary>The revision to go back to; null without --reverse.</summary>
    public static long? StartOf(FlagSet flags)
    {
        if (!flags.Get(Reverse))
        {
            return null;
        }

        return flags.Get(Start) ?? throw CommandException.BadArguments(
            $"--{Reverse.Name} needs --{Start.Name}; take the command that was printed for going back");
    }

    /// <summary>Shows the steps that revert a plan, asks for confirmation, and writes them.</summary>
    /// <param name="plan">The steps that the plan had at the revision <c>start</c>.</param>
    /// <returns>The number of planned writes.</returns>
    public static async Task<long> RunAsync(PrefixCommandContext context, LivePrefixClient live, PlanKind kind,
        LeasePolicy leases, long start, IAsyncEnumerable<PlanStep> plan)
    {
        using var runner = new PlanRunner(context, PlanKind.Reverse, leases: default);
        long head = (await live.ReadHeadAsync(default).ConfigureAwait(false)).Revision;
        if (start > head)
        {
            throw CommandException.BadArguments($"the cluster has no revision {start}: it is at {head}");
        }

        using StoredPlan stored = await StoredPlan.BeginAsync(runner, live, default).ConfigureAwait(false);
        runner.Output.Say($"Plan to revert what this {kind.Command} has written after revision {start}:");
        try
        {
            var planner = new ReversePlanner(live, kind, leases.NewTtl, start);
            await stored.AddAsync(planner.PlanAsync(plan, default)).ConfigureAwait(false);
        }
        catch (EtcdCompactedException)
        {
            throw new CommandException(ExitCodes.Error, $"the history that shows what this {kind.Command} has written is "
                + $"compacted, and nothing was written. An undo to revision {start}, from a backup if need be, also reverts what "
                + "others have written since");
        }

        runner.Output.EndPlan(json => json.WriteNumber("revision", start));
        var commands = new PlanCommands(context, kind.Command, [PlanApproval.ExitCode], []);
        await stored.ApplyAsync(commands, check: null, default).ConfigureAwait(false);
        return runner.Output.Writes;
    }
}
