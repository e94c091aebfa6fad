using System.Globalization;
using System.Net;
using System.Text;

namespace Quorate.Simulation.Reporting;

/// <summary>
/// Draws a simulation run as SVG. The upper part covers the whole run, and shows the faults and each machine's Raft role. The
/// lower part covers the end of the run, and shows every Raft message.
/// </summary>
internal sealed class TimelinePicture(Timeline timeline, int machines, TimeSpan end, string title, string? failure)
{
    private const int Width = 1200;
    private const int Left = 60;
    private const int Lane = 26;
    private const int Row = 46;

    private static readonly Dictionary<string, string> s_colors = new()
    {
        ["leader"] = "#2b7a4b",
        ["candidate"] = "#e0a030",
        ["follower"] = "#c9d6e2",
        ["down"] = "#f3f3f3",
    };

    private readonly StringBuilder _svg = new();

    /// <param name="detail">How much time at the end of the simulation run is drawn with every Raft message.</param>
    public string Draw(TimeSpan detail)
    {
        int overview = 60 + (machines * Lane), height = overview + 110 + (machines * Row);
        _svg.Append(CultureInfo.InvariantCulture, $"""
            <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {Width} {height}" font-family="sans-serif" font-size="11">
            <rect width="{Width}" height="{height}" fill="white"/>
            <text x="10" y="18" font-size="14" font-weight="bold">{Escape(title)}</text>

            """);
        DrawLegend();
        DrawLanes(TimeSpan.Zero, end, 34, Lane, withTerms: false);
        DrawFaults(TimeSpan.Zero, 34, Lane);
        TimeSpan from = end > detail ? end - detail : TimeSpan.Zero;
        int top = overview + 40;
        Text(10, top - 12, $"the last {detail.TotalMilliseconds:f0} ms, message by message", "font-weight=\"bold\"");
        DrawLanes(from, end, top, Row, withTerms: true);
        DrawMessages(from, top);
        DrawMarks(from, top);
        if (failure is not null)
        {
            Line(Width - 12, 30, Width - 12, height - 30, "#c00000", 2);
            Text(10, height - 10, "violated: " + failure, "fill=\"#c00000\" font-weight=\"bold\"");
        }

        return _svg.Append("</svg>\n").ToString();
    }

    private void DrawLegend()
    {
        int x = Width - 420;
        foreach ((string state, string color) in s_colors)
        {
            Box(x, 9, 12, 10, color, state);
            Text(x + 16, 18, state, "");
            x += 80;
        }

        Text(x, 18, "✕ crash", "fill=\"#c00000\"");
    }

    private void DrawLanes(TimeSpan from, TimeSpan to, int top, int height, bool withTerms)
    {
        for (int machine = 0; machine < machines; machine++)
        {
            int y = top + (machine * height);
            Text(8, y + 13, $"machine {machine}", "");
            Timeline.Change[] changes = [.. timeline.Changes.Where(change => change.Machine == machine)];
            for (int i = 0; i < changes.Length; i++)
            {
                TimeSpan start = Max(changes[i].Time, from), stop = i + 1 < changes.Length ? changes[i + 1].Time : to;
                if (stop <= from)
                {
                    continue;
                }

                double x = X(start, from, to), width = Math.Max(X(stop, from, to) - x, 0.5);
                Box(x, y + 4, width, 12, s_colors[changes[i].State], $"{changes[i].State} in term {changes[i].Term}");
                if (withTerms && width > 60 && changes[i].State != "down")
                {
                    Text(x + 3, y + 14, $"{changes[i].State} {changes[i].Term}", changes[i].State == "leader" ? "fill=\"white\""
                        : "");
                }
            }
        }

        for (int i = 0; i <= 10; i++)
        {
            TimeSpan time = from + ((to - from) * (i / 10.0));
            double x = X(time, from, to);
            Line(x, top, x, top + (machines * height), "#dddddd", 0.5);
            Text(x - 10, top + (machines * height) + 11,
                $"{time.TotalSeconds.ToString(withTerms ? "f3" : "f0", CultureInfo.InvariantCulture)} s", "fill=\"#777\"");
        }
    }

    private void DrawFaults(TimeSpan from, int top, int height)
    {
        foreach (Timeline.Mark mark in timeline.Marks)
        {
            double x = X(mark.Time, from, end);
            if (mark.Machine < 0)
            {
                _svg.Append(CultureInfo.InvariantCulture,
                    $"<circle cx=\"{x:f1}\" cy=\"{top - 3}\" r=\"2.5\" fill=\"#7050a0\">"
                    + $"<title>{Escape(mark.Text)}</title></circle>\n");
            }
            else if (mark.Sign.Length > 0)
            {
                Text(x - 4, top + (mark.Machine * height) + 14, mark.Sign, $"fill=\"#c00000\" font-weight=\"bold\"", mark.Text);
            }
        }
    }

    private void DrawMessages(TimeSpan from, int top)
    {
        foreach (Timeline.Arc arc in timeline.Messages.Where(arc => arc.Sent >= from && arc.From < machines && arc.To < machines))
        {
            double x1 = X(arc.Sent, from, end), y1 = top + (arc.From * Row) + 10, y2 = top + (arc.To * Row) + 10;
            string color = arc.Text.StartsWith("App", StringComparison.Ordinal) ? "#3060b0"
                : arc.Text.Contains("Vote", StringComparison.Ordinal) ? "#b06000" : "#999999";
            if (arc.Arrives is { } arrives)
            {
                Line(x1, y1, Math.Min(X(arrives, from, end), Width - 12), y2, color, 0.8, arc.Text);
            }
            else
            {
                Line(x1, y1, x1 + 6, y1 + ((y2 - y1) * 0.3), "#c00000", 0.8, arc.Text + " (lost)");
            }
        }
    }

    private void DrawMarks(TimeSpan from, int top)
    {
        int stagger = 0;
        foreach (Timeline.Mark mark in timeline.Marks.Where(mark => mark.Time >= from && mark.Machine >= 0
            && mark.Machine < machines))
        {
            double x = X(mark.Time, from, end);
            Text(Math.Min(x, Width - 200), top + (mark.Machine * Row) + 28 + (stagger++ % 2 * 10), $"{mark.Sign} {mark.Text}",
                "fill=\"#c00000\" font-size=\"9\"");
        }
    }

    private static double X(TimeSpan time, TimeSpan from, TimeSpan to) =>
        Left + 10 + ((Width - Left - 24) * ((time - from) / Max(to - from, TimeSpan.FromTicks(1))));

    private void Box(double x, double y, double width, double height, string color, string title) =>
        _svg.Append(CultureInfo.InvariantCulture,
        $"<rect x=\"{x:f1}\" y=\"{y:f1}\" width=\"{width:f1}\" height=\"{height:f1}\" fill=\"{color}\">"
        + $"<title>{Escape(title)}</title></rect>\n");

    private void Line(double x1, double y1, double x2, double y2, string color, double width, string title = "") =>
        _svg.Append(CultureInfo.InvariantCulture,
        $"<line x1=\"{x1:f1}\" y1=\"{y1:f1}\" x2=\"{x2:f1}\" y2=\"{y2:f1}\" stroke=\"{color}\" stroke-width=\"{width}\">"
        + $"<title>{Escape(title)}</title></line>\n");

    private void Text(double x, double y, string text, string style, string title = "") =>
        _svg.Append(CultureInfo.InvariantCulture,
        $"<text x=\"{x:f1}\" y=\"{y:f1}\" {style}>"
        + $"{(title.Length > 0 ? $"<title>{Escape(title)}</title>" : "")}{Escape(text)}</text>\n");

    private static string Escape(string text) => WebUtility.HtmlEncode(text);

    private static TimeSpan Max(TimeSpan one, TimeSpan other) => one > other ? one : other;
}
