using Google.Protobuf;
using Quorate.Admin.Moving;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Tools.Plans;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "copy" and "rename", which show a plan before they write.</summary>
internal sealed class MoveCommand(PrefixCommandContext context, KeyMove move, KeyMover mover, PlanRunner runner)
{
    private static readonly Flag<bool> s_prefix =
        Flag.Boolean("prefix", "Treat both names as prefixes, and replace the first with the second in each key");
    private static readonly Flag<string> s_separator = Flag.Text("separator", "/",
        "Text that ends the name of a folder. With --prefix, both names must end with it, or neither, and a prefix that matches "
        + "both a folder and longer names is refused. An empty text turns these checks off");
    private static readonly Flag<LeasePolicy> s_leasedKeys = LeasePolicy.Declare("leased-keys",
        "What to do with keys that have a lease: skip, permanent (copy them without a lease), or a TTL such as 10m (copy them "
        + "with a new lease). With skip, destinations that have a lease are not changed either");
    private static readonly Flag<bool> s_overwrite =
        Flag.Boolean("overwrite", "Allow replacing keys that have another value or lease under the new name");

    private readonly PlanOutput _output = runner.Output;

    public static FlagSet CopyFlags(FlagSet flags) => SharedFlags(flags).Add(s_leasedKeys);

    public static FlagSet RenameFlags(FlagSet flags) => SharedFlags(flags).Add(s_overwrite);

    public static Task<int> CopyAsync(PrefixCommandContext context) =>
        RunAsync(context, ReadMove(context, PlanKind.Copy) with { Leases = context.Flags.Get(s_leasedKeys) });

    public static Task<int> RenameAsync(PrefixCommandContext context) =>
        RunAsync(context, ReadMove(context, PlanKind.Rename) with { Overwrites = context.Flags.Get(s_overwrite) });

    private static FlagSet SharedFlags(FlagSet flags) => flags.Add(s_prefix, s_separator, PlanApproval.Revision,
        PlanApproval.Digest, WayBack.Reverse, WayBack.Start, PlanApproval.DryRun, PlanApproval.Yes, CommonFlags.SimpleOrJson);

    private static ByteString ToBytes(string text) => ByteString.CopyFrom(GoText.ToBytes(text));

    private static KeyMove ReadMove(PrefixCommandContext context, PlanKind kind)
    {
        if (context.Arguments is not [var from, var to])
        {
            throw CommandException.BadArguments($"{kind.Command} takes the old name and the new one");
        }

        var move = new KeyMove(ToBytes(from), ToBytes(to), context.Flags.Get(s_prefix), kind == PlanKind.Rename)
        {
            Separator = ToBytes(context.Flags.Get(s_separator)),
        };
        if (move.FindMistake() is { } mistake)
        {
            throw CommandException.BadArguments(mistake);
        }

        return move;
    }

    private static async Task<int> RunAsync(PrefixCommandContext context, KeyMove move)
    {
        long? start = WayBack.StartOf(context.Flags);
        using var runner = new PlanRunner(context, move.Kind, move.Leases);
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        try
        {
            var command = new MoveCommand(context, move, new KeyMover(client, move), runner);
            await (start is { } revision ? command.GoBackAsync(revision) : command.MoveAsync()).ConfigureAwait(false);
            return ExitCodes.Success;
        }
        catch (MissingSeparatorException error)
        {
            string[] folders = [GoText.FromBytes(error.Corrected.From.Span), GoText.FromBytes(error.Corrected.To.Span)];
            throw new CommandException(ExitCodes.Error,
                $"nothing was written: {error.Message}:\n{new SuggestedCommands(context).Correct(move.Kind.Command, folders)}");
        }
        catch (PlanStoppedException error)
        {
            throw runner.Output.Stopped(error);
        }
    }

    private async Task GoBackAsync(long start)
    {
        await mover.ReadHeadAsync(default).ConfigureAwait(false);
        if (context.Flags.Get(PlanApproval.Digest) is { } digest
            && digest.Request != new MovePlan(move, mover.Live.ClusterId, start).Digest.Request)
        {
            throw new PlanStoppedException("that plan is of another cluster or request");
        }

        await WayBack.RunAsync(context, mover.Live, move.Kind, move.Leases, start, mover.ReplayAsync(start, default))
            .ConfigureAwait(false);
    }

    private async Task MoveAsync()
    {
        PlanDigest? reviewed = context.Flags.Get(PlanApproval.Digest);
        (MovePlan plan, PlanReview review) = await PlanAsync(reviewed).ConfigureAwait(false);
        var commands = new PlanCommands(context, move.Kind.Command, [PlanApproval.Revision, PlanApproval.Digest],
            PlanApproval.Identify(plan.Revision, reviewed ?? plan.Digest));
        if (_output.Writes == 0 || !IsApproved(plan.FitsTransaction, commands.Write))
        {
            return;
        }

        string? wayBack = runner.Announce(commands, await mover.ReadHeadAsync(default).ConfigureAwait(false));
        PlanWriter writer = mover.CreateWriter(_output.ShowDone);
        await runner.FinishAsync(WriteAsync(plan, writer, commands.Write), writer, plan.Revision, wayBack).ConfigureAwait(false);
        if (await mover.FindLeftoversAsync(default).ConfigureAwait(false) is { } warning)
        {
            throw new CommandException(ExitCodes.Error, warning);
        }
    }

    private async Task<(MovePlan, PlanReview)> PlanAsync(PlanDigest? reviewed)
    {
        _output.Say($"Plan to {move.Kind.Command} the {(move.IsPrefix ? "prefix" : "key")} {GoText.Quote(move.From.Span)} to "
            + $"{GoText.Quote(move.To.Span)}:");
        (MovePlan plan, PlanReview review) = await mover.PlanAsync(context.Flags.Get(PlanApproval.Revision), key =>
        {
            foreach (PlanStep step in key.Steps)
            {
                _output.ShowPlanned(step);
            }

            return Task.CompletedTask;
        }, default).ConfigureAwait(false);
        if (reviewed is { } digest && !await mover.ContinuesAsync(plan, digest, default).ConfigureAwait(false))
        {
            throw new PlanStoppedException("a key was deleted since the plan, or has got or lost a lease, or that plan is of "
                + "another cluster or request. Make a new plan without --plan-digest and --plan-revision");
        }

        _output.EndPlan(plan.Revision, reviewed ?? plan.Digest);
        foreach (string note in plan.Notes())
        {
            _output.Say(note);
        }

        await runner.ReviewAsync(review, plan.Obstacles(), default).ConfigureAwait(false);
        return (plan, review);
    }

    private bool IsApproved(bool isAtOnce, string repeat)
    {
        _output.Say(move.DescribeTransactions(isAtOnce));
        return runner.Approval.IsGiven(repeat);
    }

    private async Task WriteAsync(MovePlan plan, PlanWriter writer, string repeat)
    {
        bool isWritten = await mover.WriteAsync(plan.Revision, plan.Digest, plan.FitsTransaction, writer, default)
            .ConfigureAwait(false);

        // The cluster has lower limits than usual. The user has agreed to one transaction, and is asked again.
        if (!isWritten && IsApproved(isAtOnce: false, repeat))
        {
            await mover.WriteAsync(plan.Revision, plan.Digest, isAtOnce: false, writer, default).ConfigureAwait(false);
        }
    }
}
