using Google.Protobuf;
using Quorate.Admin.Moving;
using Quorate.Admin.Undo;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Tools.Undo;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "copy" and "rename", which show a plan before they write.</summary>
internal sealed class MoveCommand(PrefixCommandContext context, bool isRename)
{
    private static readonly Flag<bool> s_prefix =
        Flag.Boolean("prefix", "Treat both names as prefixes, and replace the first with the second in each key");
    private static readonly Flag<string> s_separator = Flag.Text("separator", "/",
        "Text that ends the name of a folder. With --prefix, both names must end with it, or neither");

    private readonly PlanKind _kind = isRename ? PlanKind.Rename : PlanKind.Copy;

    public static FlagSet Flags(FlagSet flags) => flags.Add(s_prefix, s_separator, PlanApproval.PlanRevision,
        PlanApproval.PlanDigest, PlanApproval.DryRun, PlanApproval.Yes, CommonFlags.SimpleOrJson);

    public async Task<int> RunAsync()
    {
        KeyMove move = ReadMove();
        var output = new PlanOutput(_kind, context.Terminal, context.IsJson, newLeaseTtl: null);
        var approval = new PlanApproval(context, output);
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        var mover = new KeyMover(client, move);
        try
        {
            MovePlan plan = await PlanAsync(mover, move, output).ConfigureAwait(false);
            string repeat = new SuggestedCommands(context).Repeat(_kind.Command,
                [PlanApproval.PlanRevision, PlanApproval.PlanDigest], PlanApproval.Identify(plan.Revision, plan.Digest));
            if (output.Writes > 0)
            {
                await WriteAsync(mover, plan, output, () => approval.IsGiven(repeat), repeat).ConfigureAwait(false);
            }

            return ExitCodes.Success;
        }
        catch (PlanStoppedException error)
        {
            throw output.Stopped(error);
        }
        finally
        {
            output.Flush();
        }
    }

    private static ByteString ToBytes(string text) => ByteString.CopyFrom(GoText.ToBytes(text));

    private KeyMove ReadMove()
    {
        KeyMove move = context.Arguments is [var from, var to]
            ? new(ToBytes(from), ToBytes(to), context.Flags.Get(s_prefix), isRename)
            : throw CommandException.BadArguments($"{_kind.Command} takes the old name and the new one");
        return move.FindMistake(ToBytes(context.Flags.Get(s_separator))) is { } mistake
            ? throw CommandException.BadArguments(mistake) : move;
    }

    private async Task<MovePlan> PlanAsync(KeyMover mover, KeyMove move, PlanOutput output)
    {
        output.Say($"Plan to {_kind.Command} the {(move.IsPrefix ? "prefix" : "key")} {GoText.Quote(move.From.Span)} to "
            + $"{GoText.Quote(move.To.Span)}:");
        MovePlan plan = await mover.PlanAsync(context.Flags.Get(PlanApproval.PlanRevision), key =>
        {
            foreach (UndoStep step in key.Steps(isRename))
            {
                output.ShowPlanned(step);
            }

            return Task.CompletedTask;
        }, default).ConfigureAwait(false);
        output.EndPlan(plan.Revision, plan.Digest);
        if (context.Flags.Get(PlanApproval.PlanDigest) is { Length: > 0 } digest && !plan.Continues(digest))
        {
            throw new PlanStoppedException("a key was deleted since the plan, or that is of another cluster or request. "
                + "Make a new plan without --plan-digest and --plan-revision");
        }

        foreach (string note in plan.Notes())
        {
            output.Say(note);
        }

        return plan.Obstacles.Count == 0 ? plan : throw PlanOutput.DoesNotFit(plan.Obstacles);
    }

    private static async Task WriteAsync(KeyMover mover, MovePlan plan, PlanOutput output, Func<bool> isApproved, string repeat)
    {
        // If the cluster has lower limits than usual, the user has agreed to one transaction, and is asked again.
        foreach (bool isAtOnce in plan.FitsTransaction ? (bool[])[true, false] : [false])
        {
            output.Say(mover.Move.DescribeTransactions(isAtOnce));
            if (!isApproved())
            {
                return;
            }

            output.Say($"Writing. If this is interrupted, no key is lost, and this command continues:\n{repeat}");
            try
            {
                if (await mover.WriteAsync(plan.Revision, plan.Digest, isAtOnce, output.ShowDone, default).ConfigureAwait(false))
                {
                    break;
                }
            }
            catch (Exception error) when (error is EtcdException or PlanStoppedException)
            {
                output.EndWriting(error);
                throw;
            }
        }

        output.EndWriting(failure: null);
        if (await mover.FindLeftoversAsync(default).ConfigureAwait(false) is { } warning)
        {
            throw new CommandException(ExitCodes.Error, warning);
        }
    }
}
