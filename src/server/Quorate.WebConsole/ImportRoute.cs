using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.Admin.Exports;
using Quorate.Admin.Plans;
using Quorate.CommandLine;

namespace Quorate.WebConsole;

/// <summary>
/// Checks a file and plans its import as "etcdctl import" does. The page has the steps written like those of an undo. The file
/// stays in memory, because a member in a container may have no place for temporary files.
/// </summary>
internal static class ImportRoute
{
    /// <summary>While a file is received, decoded and parsed, it needs several times its size.</summary>
    private const int ShareOfMemory = 64;

    private const int MostFileBytes = 16 << 20;

    /// <summary>The size of the largest file that the route accepts.</summary>
    public static int MaxFileBytes =>
        (int)Math.Min(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / ShareOfMemory, MostFileBytes);

    /// <summary>Sends the steps as progress. The result lists the obstacles, if any, that forbid having them written.</summary>
    /// <remarks>With the field "start", it plans the way back from that import.</remarks>
    public static async Task<JsonObject> PlanAsync(ConsoleCall call)
    {
        using ImportFile file = ReadFile(call);
        ImportPlanner planner = CreatePlanner(file, call);
        var live = new LivePrefixClient(call.Client, planner.Scope);
        long head = (await live.ReadHeadAsync(call.Cancellation)).Revision;
        if (call.Start() is { } start)
        {
            return await SentPlan.SendReverseAsync(call, live, PlanKind.Import,
                planner.PlanAsync(live, start, call.Revision(), call.Cancellation, isOfPast: true));
        }

        PlanReview review = await PlanReview.BeginAsync(live, PlanKind.Import, call.Leases().NewTtl, call.Cancellation);
        IAsyncEnumerable<PlanStep> steps = planner.PlanAsync(live, head, earlier: null, call.Cancellation);
        JsonObject result = await SentPlan.SendAsync(call, review, steps, file.Notes(showsValues: true));
        result["prefix"] = planner.Scope.ToBase64();
        result["revision"] = head;
        result["digest"] = $"{planner.Digest}";
        result["requestDigest"] = $"{planner.Digest with { Keys = null }}";
        result["count"] = planner.Count;
        return result;
    }

    /// <summary>Fails if the plan with the request's fields "revision" and "digest" no longer holds.</summary>
    public static async Task<JsonObject> CheckAsync(ConsoleCall call)
    {
        using ImportFile file = ReadFile(call);
        ImportPlanner planner = CreatePlanner(file, call);
        await planner.CheckAsync(new LivePrefixClient(call.Client, planner.Scope), call.Revision(), call.Digest(),
            call.Cancellation);
        return [];
    }

    private static ImportFile ReadFile(ConsoleCall call)
    {
        if (!call.Body.TryGetProperty("file", out JsonElement field) || field.ValueKind != JsonValueKind.String
            || !field.TryGetBytesFromBase64(out byte[]? content))
        {
            throw new FormatException("the request has no file in base64");
        }

        try
        {
            using var input = new MemoryStream(content);
            return ImportParser.Parse(input, createScratch: () => new MemoryStream());
        }
        catch (InvalidDataException error)
        {
            throw new FormatException($"The file cannot be imported: {error.Message}", error);
        }
    }

    private static ImportPlanner CreatePlanner(ImportFile file, ConsoleCall call)
    {
        try
        {
            return new ImportPlanner(file, new ImportOptions(PrefixOf("prefix"), PrefixOf("destination"), call.Flag("deletes"),
                MayDeleteAll: false, call.Leases())
            {
                Names = OptionNames.Fields,
            });
        }
        catch (CommandException error)
        {
            throw new ArgumentException(error.Message, error);
        }

        ByteString? PrefixOf(string name) => call.Text(name) is { Length: > 0 } text ? ByteString.FromBase64(text) : null;
    }
}
