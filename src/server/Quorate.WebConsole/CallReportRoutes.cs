using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.Admin.Observing;
using Quorate.Protocol.Observing;

namespace Quorate.WebConsole;

/// <summary>
/// Gives the console's web pages what "etcdctl top" and "etcdctl calls" print. Keys and names are escaped as for a terminal.
/// </summary>
internal static class CallReportRoutes
{
    private const int MaxRows = 100;
    private const int MaxCalls = 1000;

    public static async Task<JsonObject> TopAsync(ConsoleCall call)
    {
        if (!TopReport.Sorts.Contains(call.Text("sort")))
        {
            throw new ArgumentException($"sort must be one of {string.Join(", ", TopReport.Sorts)}");
        }

        int limit = ReadNumber(call, "limit", MaxRows);
        var window = TimeSpan.FromSeconds(ReadNumber(call, "seconds", 3600));
        TopReport report = await TopReport.ReadAsync(call.Client, window, call.Text("sort"), call.Cancellation);
        CallerResourceReport held = report.Held;
        string[] units = report.IsOwnOnly ? [] : [TopReport.OperationsNote];
        return new JsonObject
        {
            ["summary"] = report.Summary,
            ["titles"] = HealthVerdictJson.Texts(TopRow.Titles),
            ["callers"] = Describe([.. report.ByCaller(withHost: true)], limit),
            ["prefixes"] = report.IsOwnOnly ? null : Describe([.. report.ByPrefix(depth: 0)], limit),
            ["keys"] = report.IsOwnOnly ? null : Describe([.. report.ByKey()], limit),
            ["holders"] = Describe(CallerResourceReport.HolderTitles, [.. held.Holders.Select(CallerResourceReport.CellsOf)],
                limit),
            ["calls"] = Describe(CallerResourceReport.CallTitles,
                [.. held.Calls.Select(each => CallerResourceReport.CellsOf(each.Member, each.Call, isHex: false))], limit),
            ["highlights"] = HealthVerdictJson.Texts(report.Highlights(isHex: false)),
            ["notes"] = HealthVerdictJson.Texts(
                [.. units, .. report.Notes(window), .. held.NotesOnHolders(), .. held.NotesOnCalls()]),
        };
    }

    public static async Task<JsonObject> ListAsync(ConsoleCall call)
    {
        var request = new CallListRequest
        {
            Key = ByteString.FromBase64(call.Text("key")),
            RangeEnd = ByteString.FromBase64(call.Text("end")),
            User = call.Text("user"),
            Kinds = { CallsReport.ParseKinds(call.Text("kind").Split(',')) ?? throw new ArgumentException("unknown kind") },
            Limit = ReadNumber(call, "limit", MaxCalls),
        };
        CallsReport report = await CallsReport.ReadAsync(call.Client, request, call.Cancellation);

        // The page has its own controls in place of the flags that the note on older calls names.
        List<string> notes = [.. report.Gaps()];
        bool hasOlder = notes.Remove(CallsReport.OlderCallsNote);
        return new JsonObject
        {
            ["titles"] = HealthVerdictJson.Texts(CallRowFormatter.Titles(report.IsAboutSlowCalls)),
            ["calls"] = new JsonArray([.. report.Records.Select(each =>
                HealthVerdictJson.Texts(CallRowFormatter.CellsOf(each.Member, each.Call, report.IsAboutSlowCalls,
                    isHex: false)))]),
            ["causes"] = HealthVerdictJson.Texts(report.Causes),
            ["notes"] = HealthVerdictJson.Texts(notes),
            ["hasOlder"] = hasOlder,
            ["start"] = report.NoteOnStart(),
        };
    }

    private static int ReadNumber(ConsoleCall call, string name, int max) =>
        int.TryParse(call.Text(name), out int number) && number >= 1 && number <= max ? number
            : throw new ArgumentException($"{name} must be between 1 and {max}");

    private static JsonObject Describe(string[] titles, string[][] rows, int limit) => new()
    {
        ["titles"] = HealthVerdictJson.Texts(titles),
        ["omitted"] = Math.Max(0, rows.Length - limit),
        ["rows"] = new JsonArray([.. rows.Take(limit).Select(HealthVerdictJson.Texts)]),
    };

    private static JsonObject Describe(TopRow[] rows, int limit) => new()
    {
        ["omitted"] = Math.Max(0, rows.Length - limit),
        ["rows"] = new JsonArray([.. rows.Take(limit).Select(row => new JsonObject
        {
            // The page needs the unescaped user and prefix for its links. The other fields are for display.
            ["user"] = row.Name,
            ["prefix"] = row.Prefix.ToBase64(),
            ["isTruncated"] = row.IsTruncated,
            ["name"] = CallReportText.Name(row.Name),
            ["host"] = CallReportText.Name(row.Host),
            ["figures"] = HealthVerdictJson.Texts(row.Figures()),
            ["mostly"] = row.Mostly(isHex: false),
        })]),
    };
}
