using Quorate.Admin.Observing;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;

namespace Quorate.Etcdctl.Observing;

/// <summary>
/// The views of "top" that show load. The text formats mostly show rates per second. JSON has the sums over the measured period,
/// and the rate of calls.
/// </summary>
/// <param name="by">What the rows are: caller, user, prefix, key or member.</param>
/// <param name="isWide">Whether to show all figures, instead of those that fit 80 columns.</param>
internal sealed class TopLoadView(TopReport report, string by, bool isWide, bool isHex)
{
    private bool HasParts => by is "caller" or "user";

    private bool ShowsWatchers => report.Sort == "watchers";

    public static void WriteFigures(JsonWriter json, TopRow row)
    {
        json.Always("calls", row.Sum(load => load.Calls));
        json.Always("calls_per_second", row.Rate(load => load.Calls));
        json.Always("writes", row.Sum(load => load.Writes));
        json.Always("errors", row.Sum(load => load.Errors));
        json.Always("request_bytes", row.Sum(load => load.RequestBytes));
        json.Always("response_bytes", row.Sum(load => load.ResponseBytes));
        json.Always("duration_us", row.Sum(load => load.DurationUs));
        json.Always("watchers", row.Sum(load => load.Watchers));
        json.Always("conflicts", row.Sum(load => load.Conflicts));
    }

    public TopView Of(IEnumerable<TopRow> rows, TimeSpan window)
    {
        string[] names = by == "caller" ? ["User", "Host"] : [by];
        string[] narrow = ["Calls", "Writes", "Failed", "Bytes", ShowsWatchers ? "Watchers" : "Time"];
        string[] last = HasParts ? ["Mostly"] : [];
        string[] units = by is "prefix" or "key" ? [TopReport.OperationsNote] : [];
        return new TopView(report.Summary + (isWide ? "" : "\nThe load below is per second."),
            [.. names, .. isWide ? TopRow.Titles : narrow, .. last],
            [.. rows.Select(row => new TopView.Row([.. NamesOf(row), .. FiguresOf(row), .. last.Select(_ => row.Mostly(isHex))],
                json => WriteRow(json, row)))],
            [.. units, .. report.Notes(window)])
        {
            Highlights = by == "caller" ? [.. report.Highlights(isHex)] : [],
        };
    }

    private string[] FiguresOf(TopRow row) => isWide ? row.Figures() :
    [
        CallReportText.Number(row.Rate(load => load.Calls)), CallReportText.Number(row.Rate(load => load.Writes)),
        CallReportText.Number(row.Rate(load => load.Errors + load.Conflicts)),
        GoText.Size((long)row.Rate(load => load.RequestBytes + load.ResponseBytes)), LastFigureOf(row),
    ];

    private string LastFigureOf(TopRow row) =>
        ShowsWatchers ? CallReportText.Number(row.Sum(load => load.Watchers))
            : CallReportText.Duration(row.Rate(load => load.DurationUs));

    private void WriteRow(JsonWriter json, TopRow row)
    {
        json.Name(by == "caller" ? "user" : by).Text(by is "prefix" or "key" ? row.Prefix.ToBase64() : row.Name);
        json.Truth("is_truncated", row.IsTruncated);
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
        "caller" => [CallReportText.Name(row.Name), CallReportText.Name(row.Host)],
        "prefix" or "key" => [row.Prefix.IsEmpty ? "(all keys)" : row.KeyText(isHex)],
        _ => [CallReportText.Name(row.Name)],
    };
}
