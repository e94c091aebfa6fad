using Quorate.Admin.Observing;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;

namespace Quorate.Etcdctl.Observing;

/// <summary>Formats the result of "top". People get rates; JSON has the sums as well.</summary>
/// <param name="by">What the rows are: caller, user, prefix or member.</param>
/// <param name="limit">The maximum number of rows.</param>
internal sealed class TopOutput(TopReport report, string by, IReadOnlyList<TopRow> rows, int limit, TimeSpan window, bool isHex)
{
    private bool HasParts => by is "caller" or "user";

    private IEnumerable<string> Notes => rows.Count > limit
        ? report.Notes(window).Prepend($"Showing {limit} of {rows.Count} rows; raise --limit to see more.")
        : report.Notes(window);

    public string ToText(bool hasBorders)
    {
        string[] names = by == "caller" ? ["User", "Host"] : [by];
        string[] last = HasParts ? ["Mostly"] : [];
        var table = new Table([.. names, .. TopRow.Titles, .. last]);
        foreach (TopRow row in rows.Take(limit))
        {
            table.Add([.. NamesOf(row), .. row.Figures(), .. last.Select(_ => row.Mostly(isHex))]);
        }

        return $"{report.Summary}\n\n"
            + (hasBorders ? table.ToString() : table.ToColumns())
            + (Notes.Any() ? $"\n{string.Join('\n', Notes)}\n" : "");
    }

    public void WriteJson(JsonWriter json) => json.Object(() =>
    {
        json.Name("by").Text(by);
        json.Always("seconds", report.Duration.TotalSeconds);
        json.Name("total").Object(() => WriteFigures(json, report.Total));
        json.Name("rows").Array(rows.Take(limit), row => json.Object(() => WriteRow(json, row)));
        json.Name("notes").Array(Notes, json.Text);
    });

    private static void WriteFigures(JsonWriter json, TopRow row)
    {
        json.Always("calls", row.Sum(load => load.Calls));
        json.Always("calls_per_second", row.Rate(load => load.Calls));
        json.Always("writes", row.Sum(load => load.Writes));
        json.Always("errors", row.Sum(load => load.Errors));
        json.Always("request_bytes", row.Sum(load => load.RequestBytes));
        json.Always("response_bytes", row.Sum(load => load.ResponseBytes));
        json.Always("duration_us", row.Sum(load => load.DurationUs));
        json.Always("watchers", row.Sum(load => load.Watchers));
    }

    private void WriteRow(JsonWriter json, TopRow row)
    {
        json.Name(by == "caller" ? "user" : by).Text(by == "prefix" ? row.Prefix.ToBase64() : row.Name);
        json.OptionalText("host", row.Host);
        WriteFigures(json, row);
        if (HasParts)
        {
            json.Name("methods").Array(row.Parts, part => json.Object(() =>
            {
                json.Name("method").Text(part.Name);
                json.Bytes("prefix", part.Prefix);
                WriteFigures(json, part);
            }));
        }
    }

    private string[] NamesOf(TopRow row) => by switch
    {
        "caller" => [Cells.Name(row.Name), Cells.Name(row.Host)],
        "prefix" => [row.Prefix.IsEmpty ? "(all keys)" : Cells.Key(row.Prefix.Span, isHex)],
        _ => [Cells.Name(row.Name)],
    };
}
