using System.Text.Json.Nodes;
using Quorate.Admin.Plans;
using Quorate.Client;

namespace Quorate.WebConsole;

/// <summary>Sends the plan of an undo, an import or a way back to the page, which keeps its steps.</summary>
internal static class SentPlan
{
    private const int StepsPerLine = 128;
    private const int BytesPerLine = 32 * 1024;

    /// <summary>Sends the steps that revert a plan, like <see cref="SendAsync"/>.</summary>
    /// <param name="plan">The steps that the plan had before its first write.</param>
    public static async Task<JsonObject> SendReverseAsync(ConsoleCall call, LivePrefixClient live, PlanKind kind,
        IAsyncEnumerable<PlanStep> plan)
    {
        PlanReview review = await PlanReview.BeginAsync(live, PlanKind.Reverse, newLeaseTtl: null, call.Cancellation);
        var planner = new ReversePlanner(live, kind, call.Leases().NewTtl, call.Start()!.Value);
        try
        {
            return await SendAsync(call, review, planner.PlanAsync(plan, call.Cancellation), notes: []);
        }
        catch (EtcdCompactedException)
        {
            throw new ArgumentException($"The history that shows what this {kind.Command} has written is compacted.");
        }
    }

    /// <summary>
    /// Sends the steps as progress, no faster than the page reads them. Returns the fields "notes" and "obstacles". The page must
    /// not have the steps written if there is an obstacle.
    /// </summary>
    /// <param name="notes">Those that precede the review's.</param>
    public static async Task<JsonObject> SendAsync(ConsoleCall call, PlanReview review, IAsyncEnumerable<PlanStep> steps,
        IEnumerable<string> notes)
    {
        List<PlanStep> line = [];
        long bytes = 0;
        await foreach (PlanStep step in steps)
        {
            review.Add(step);
            line.Add(step with { Guard = step.WithoutOldValues().Guard });
            bytes += (step.Now?.CalculateSize() ?? 0) + (step.Then?.CalculateSize() ?? 0) + (step.Heir?.CalculateSize() ?? 0);
            if (line.Count == StepsPerLine || bytes >= BytesPerLine)
            {
                await SendLineAsync();
            }
        }

        await SendLineAsync();

        // The page orders the writes, and does not know that those of Kubernetes need another order.
        string[] own = review.HasKubernetesObjects
            ? ["The console does not write such objects. Use the command at the bottom of the page."] : [];
        return await PlanJson.OfReviewAsync(review, notes, own, call.Cancellation);

        async Task SendLineAsync()
        {
            await call.SendAsync(new JsonObject { ["steps"] = new JsonArray([.. line.Select(PlanJson.Of)]) });
            (line, bytes) = ([], 0);
        }
    }
}
