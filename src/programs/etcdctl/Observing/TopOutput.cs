using Quorate.Admin.Observing;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;

namespace Quorate.Etcdctl.Observing;

/// <summary>Formats the result of "top".</summary>
/// <param name="by">The value of --by, which says what the rows are.</param>
/// <param name="limit">The maximum number of rows.</param>
internal sealed class TopOutput(TopReport report, string by, TopView view, int limit)
{
    private IEnumerable<string> Notes => view.Rows.Length > limit
        ? view.Notes.Prepend($"Showing {limit} of {view.Rows.Length} rows; raise --limit to see more.")
        : view.Notes;

    public string ToText(bool hasBorders)
    {
        string[][] rows = [.. view.Rows.Take(limit).Select(row => row.Cells)];
        var table = new Table(view.Titles);
        Array.ForEach(rows, table.Add);
        string[] blocks =
        [
            Lines(view.Summary.Split('\n')), hasBorders ? table.ToString() : NarrowTextLayout.Columns(view.Titles, rows),
            view.Highlights.Length > 0 ? Lines([.. view.Highlights, "For more, use --by=key, --by=holder or --by=call."]) : "",
            Lines(Notes),
        ];
        return string.Join('\n', blocks.Where(block => block.Length > 0));
    }

    public void WriteJson(JsonWriter json) => json.Object(() =>
    {
        json.Name("by").Text(by);
        json.Always("seconds", report.Duration.TotalSeconds);
        json.Name("total").Object(() => TopLoadView.WriteFigures(json, report.Total));
        json.Name("rows").Array(view.Rows.Take(limit), row => json.Object(() => row.WriteFields(json)));
        json.Name("notes").Array(Notes, json.Text);
    });

    private static string Lines(IEnumerable<string> texts) =>
        string.Concat(texts.Select(text => NarrowTextLayout.Wrap(text) + "\n"));
}
