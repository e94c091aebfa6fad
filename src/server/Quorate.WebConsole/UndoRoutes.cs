using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.Client;

namespace Quorate.WebConsole;

/// <summary>
/// Gives the console's web pages what "etcdutl undo" does. The page keeps the plan, and sends its steps back to have them
/// written. So the program that serves the console never holds a whole plan, exactly the confirmed steps are written, and a
/// compaction after the plan does no harm.
/// </summary>
internal static class UndoRoutes
{
    /// <summary>
    /// Plans an undo, and sends its steps to the page as progress. The result lists the obstacles, if any, that forbid the page
    /// to have the steps written. With the field "start", it plans the way back from that undo.
    /// </summary>
    public static async Task<JsonObject> PlanAsync(ConsoleCall call)
    {
        var live = new LivePrefixClient(call.Client, ByteString.FromBase64(call.Text("prefix")));
        long head = (await live.ReadHeadAsync(call.Cancellation)).Revision;
        if (!long.TryParse(call.Text("revision"), out long revision) || !long.TryParse(call.Text("until"), out long until)
            || revision < 1 || (until == 0 ? head : until) < revision || until > head)
        {
            throw new ArgumentException($"Choose revisions from 1 to {head}, the earlier one first.");
        }

        var planner = new UndoPlanner(live, UndoTargetState.InHistory(live, revision, until, call.Cancellation));
        try
        {
            if (call.Start() is { } start)
            {
                return await SentPlan.SendReverseAsync(call, live, PlanKind.Undo,
                    planner.PlanAsync(live.ReadAsync(start, mayAdvance: false, call.Cancellation), call.Cancellation));
            }

            PlanReview review = await PlanReview.BeginAsync(live, PlanKind.Undo, newLeaseTtl: null, call.Cancellation);
            JsonObject result = await SentPlan.SendAsync(call, review, planner.PlanAsync(head, call.Cancellation), notes: []);
            result["until"] = until == 0 ? head : until;
            return result;
        }
        catch (EtcdCompactedException)
        {
            throw new ArgumentException(
                $"Revision {revision} is compacted. The command below reads it from a backup if you add --from.");
        }
        catch (OtherClusterException error)
        {
            throw new ArgumentException($"The endpoints have two different histories: {error.Message}.");
        }
    }

    /// <summary>
    /// Writes the steps of an undo or an import that the request contains. Their outcomes are sent as progress, so that the page
    /// learns what was written even if an error follows.
    /// </summary>
    public static async Task<JsonObject> WriteAsync(ConsoleCall call)
    {
        PlanStep[] steps = PlanJson.ReadSteps(call.Body);
        var live = new LivePrefixClient(call.Client, ByteString.FromBase64(call.Text("prefix")));

        // Only after a first response does the client repeat calls that fail during an election.
        await live.ReadHeadAsync(call.Cancellation);
        List<PlanStep> done = [];
        var writer = new PlanWriter(live, newLeaseTtl: null, done.Add) { IsStrict = call.Flag("isStrict") };
        try
        {
            await writer.WriteAsync(steps.ToAsyncEnumerable(), call.Cancellation);
            return [];
        }
        catch (EtcdException error) when (error.Kind is EtcdErrorKind.LimitExceeded or EtcdErrorKind.NoSpace)
        {
            throw new EtcdException(error.Code, $"{error.Message}. {PlanCapacityCheck.CompactionWarning}.");
        }
        finally
        {
            await call.SendAsync(new JsonObject
            {
                ["written"] = done.Count(step => step.Writes),
                ["skipped"] = new JsonArray([.. done.Where(step => !step.Writes).Select(PlanJson.OutcomeOf)]),
            });
        }
    }
}
