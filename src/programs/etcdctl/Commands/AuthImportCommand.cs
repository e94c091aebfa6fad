using System.Text.Json;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Etcdctl.Access;
using Quorate.Tools.Plans;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "auth import": gives the cluster the users, roles and limits of a file, after showing a plan.</summary>
internal sealed class AuthImportCommand(PrefixCommandContext context)
{
    private static readonly Flag<bool> s_delete = Flag.Boolean("delete",
        "Also delete the users, roles and limits that are not in the file, except for the user and the role root");
    private static readonly Flag<PlanDigest?> s_digest =
        PlanApproval.Digest.WithHelp("Digest of an earlier plan. Nothing is written unless the plan is exactly that one");

    private readonly PlanOutput _output = new(PlanKind.Import, context.Terminal, context.IsJson, newLeaseTtl: null);

    public static FlagSet Flags(FlagSet flags) =>
        flags.Add(s_delete, s_digest, PlanApproval.DryRun, PlanApproval.ExitCode, PlanApproval.Yes, CommonFlags.SimpleOrJson);

    public async Task<int> RunAsync()
    {
        var approval = new PlanApproval(context, _output);
        bool reportsDifference = PlanApproval.ReportsDifference(context.Flags);
        string path = context.Arguments is [{ Length: > 0 } given] ? given
            : throw CommandException.BadArguments("auth import takes one file, or - for standard input");
        AccessFile file = ImportCommand.Read(path, AccessFileParser.Parse);
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        if (client.Options.Token is not null && !context.Flags.Get(PlanApproval.DryRun))
        {
            throw CommandException.BadArguments(
                "the first change could end the token of --auth-jwt-token; log in with --user or a certificate");
        }

        PlanDigest? reviewed = context.Flags.Get(s_digest);
        AccessReview review = await PlanAsync(client, file, path).ConfigureAwait(false);
        Show(review, await AccessNotes.FindAsync(client, review, file).ConfigureAwait(false));
        Check(review, reviewed);
        if (review.Plan.Changes.Count == 0)
        {
            return ExitCodes.Success;
        }

        if (!approval.IsGiven(Repeat(review.Digest), $"Make {Count(review.Plan.Changes.Count)}?"))
        {
            return reportsDifference ? ExitCodes.Differs : ExitCodes.Success;
        }

        if (!approval.IsUnattended)
        {
            // The answer may have taken any time, and the order of the steps is safe only for the state that was read.
            reviewed = review.Digest;
            review = await PlanAsync(client, file, path).ConfigureAwait(false);
            Check(review, reviewed);
        }

        _output.Say(reviewed is null ? $"Writing. If this is interrupted, this command continues:\n{Repeat(digest: null)}"
            : "Writing. If this is interrupted, this command shows the rest for a new review:\n"
                + new SuggestedCommands(context).Unconfirmed("auth import", [s_digest], []));
        await WriteAsync(client, review.Plan.Steps).ConfigureAwait(false);
        _output.Say($"Made {Count(review.Plan.Changes.Count)}.");
        return ExitCodes.Success;
    }

    private static string Count(int changes) => changes == 1 ? "1 change" : $"{changes} changes";

    private static void Check(AccessReview review, PlanDigest? reviewed)
    {
        if (reviewed is { } digest && review.FindDifference(digest) is { } difference)
        {
            throw new CommandException(ExitCodes.Error,
                $"{difference}. Nothing was written; make a new plan without --plan-digest");
        }
    }

    private async Task<AccessReview> PlanAsync(EtcdClient client, AccessFile file, string path)
    {
        (AccessState now, ulong clusterId) = await AccessReader.ReadAsync(client).ConfigureAwait(false);
        bool deletes = context.Flags.Get(s_delete);
        try
        {
            return new(now, AccessTarget.Of(now, file, deletes, CallerName.Of(client.Options)), file, deletes, clusterId);
        }
        catch (InvalidDataException mistake)
        {
            throw ImportCommand.Refusal(path, mistake);
        }
    }

    private string Repeat(PlanDigest? digest) => new SuggestedCommands(context).Repeat("auth import",
        [s_digest, PlanApproval.ExitCode], digest is null ? [] : [$"--{s_digest.Name}={digest}"]);

    private void Show(AccessReview review, List<string> notes)
    {
        AccessPlan plan = review.Plan;
        foreach (AccessChange change in plan.Changes)
        {
            Print("step", $"{change}", json =>
            {
                json.WriteString("action", change.Action);
                json.WriteString("subject", change.Subject);
                json.WriteString("values", change.Values);
            });
        }

        foreach (AccessChange unlisted in review.Unlisted)
        {
            Print("unlisted", unlisted.ToString("keep"), json =>
            {
                json.WriteString("subject", unlisted.Subject);
                json.WriteString("values", unlisted.Values);
            });
        }

        Print("plan", null, json =>
        {
            json.WriteString("planDigest", $"{review.Digest}");
            json.WriteNumber("changes", plan.Changes.Count);
            json.WriteNumber("temporaryRoles", plan.Bridges);
        });
        _output.Say(plan.Changes.Count == 0 ? "There is nothing to import." : $"The plan has {Count(plan.Changes.Count)}.");
        if (review.Unlisted.Count > 0)
        {
            _output.Say("The file lacks the users and roles marked \"keep\". They keep their access unless you give --delete.");
        }

        notes.ForEach(_output.Say);
    }

    private async Task WriteAsync(EtcdClient client, IReadOnlyList<AccessChange> steps)
    {
        int done = 0;
        try
        {
            // One at a time, and never repeated: each step is safe only if those before it have been applied.
            for (; done < steps.Count; done++)
            {
                _output.ShowProgress($"{done} of {steps.Count} calls made");
                await steps[done].SendAsync(client).ConfigureAwait(false);
            }
        }
        finally
        {
            _output.Flush();
            Print("result", null, json =>
            {
                json.WriteBoolean("finished", done == steps.Count);
                json.WriteNumber("calls", done);
            });
            if (done < steps.Count)
            {
                _output.Say($"Stopped after {done} of {steps.Count} calls, at:\n{steps[done]}\n"
                    + "The command above continues safely.");
            }
        }
    }

    /// <param name="text">The line for people; null for none.</param>
    private void Print(string type, string? text, Action<Utf8JsonWriter> fields)
    {
        if (context.IsJson)
        {
            JsonLine.Write(context.Terminal.Output, json =>
            {
                json.WriteString("type", type);
                fields(json);
            });
        }
        else if (text is not null)
        {
            context.Terminal.Output.WriteLine(text);
        }
    }
}
