using System.Text.Json.Nodes;
using Quorate.Admin.Undo;

namespace Quorate.WebConsole;

/// <summary>What the host keeps of the plan of an undo or an import after it has sent the steps to the page.</summary>
internal sealed class SentPlan(ConsoleCall call, UndoCapacityCheck capacity)
{
    private const int StepsPerLine = 128;
    private const int BytesPerLine = 32 * 1024;

    private bool _hasKubernetesObjects;

    /// <summary>The largest step that writes; null if none does.</summary>
    public UndoStep? Largest { get; private set; }

    /// <summary>Sends the steps as progress, no faster than the page reads them.</summary>
    public static async Task<SentPlan> SendAsync(ConsoleCall call, IAsyncEnumerable<UndoStep> steps)
    {
        var plan = new SentPlan(call, await UndoCapacityCheck.ReadAsync(call.Client, call.Cancellation));
        List<UndoStep> line = [];
        long bytes = 0;
        await foreach (UndoStep step in steps)
        {
            if (step.Writes)
            {
                plan.AddWrite(step);
            }

            line.Add(step);
            bytes += (step.Now?.CalculateSize() ?? 0) + (step.Then?.CalculateSize() ?? 0);
            if (line.Count == StepsPerLine || bytes >= BytesPerLine)
            {
                await SendLineAsync();
            }
        }

        await SendLineAsync();
        return plan;

        async Task SendLineAsync()
        {
            await call.SendAsync(new JsonObject { ["steps"] = new JsonArray([.. line.Select(UndoJson.Of)]) });
            (line, bytes) = ([], 0);
        }
    }

    /// <summary>Returns the reasons, if any, for which the page must not have the steps written.</summary>
    /// <param name="spaceAdvice">Follows the obstacles if the steps would exceed the quota or a limit.</param>
    public async Task<IReadOnlyList<string>> FindObstaclesAsync(string spaceAdvice)
    {
        if (_hasKubernetesObjects)
        {
            return [KubernetesKeys.Warning, "Use the command at the bottom of the page."];
        }

        IReadOnlyList<string> obstacles = await capacity.FindObstaclesAsync(call.Cancellation);
        return obstacles.Count == 0 ? [] : [.. obstacles, $"{spaceAdvice}."];
    }

    private void AddWrite(UndoStep step)
    {
        capacity.Add(step);
        _hasKubernetesObjects |= KubernetesKeys.Contain(step);
        Largest = Largest is null || UndoWriter.SizeOf(step) > UndoWriter.SizeOf(Largest) ? step : Largest;
    }
}
