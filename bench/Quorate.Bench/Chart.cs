using System.Security;
using System.Text;

namespace Quorate.Bench;

/// <summary>Draws the rates of a run as an SVG picture: a pair of bars for each row, on a scale on which etcd has 1.</summary>
internal static class Chart
{
    public const string Rate = "calls/s";

    private const int Width = 760;
    private const int Left = 110;
    private const int LongestBar = 470;
    private const int Top = 44;
    private const int BarHeight = 15;
    private const int RowHeight = 42;

    public static string Draw(string title, IReadOnlyList<(string Name, double Theirs, double Ours)> rows)
    {
        double unit = LongestBar / rows.Select(row => row.Ours / row.Theirs).Append(1).Max();
        var svg = new StringBuilder($"""
            <svg xmlns="http://www.w3.org/2000/svg" width="{Width}" height="{Top + (rows.Count * RowHeight)}"
                 font-family="sans-serif" font-size="12" fill="#222">
            <rect width="100%" height="100%" fill="white"/>
            <text x="10" y="22" font-size="14" font-weight="bold">{SecurityElement.Escape(title)}</text>

            """);
        int top = Top;
        foreach ((string name, double theirs, double ours) in rows)
        {
            svg.Append($"""<text x="{Left - 8}" y="{top + BarHeight + 4}" text-anchor="end">{name}</text>""").Append('\n');
            svg.Append(Bar(top, unit, "#9aa5b1", $"etcd {theirs:N0}"));
            svg.Append(Bar(top + BarHeight, unit * ours / theirs, "#1f6feb", $"Quorate {ours:N0} ({ours / theirs:F1}x)"));
            top += RowHeight;
        }

        return svg.Append("</svg>\n").ToString();
    }

    private static string Bar(int top, double length, string colour, string label) => $"""
        <rect x="{Left}" y="{top}" width="{length:F0}" height="{BarHeight - 1}" fill="{colour}"/>
        <text x="{Left + length + 5:F0}" y="{top + BarHeight - 4}">{label}</text>

        """;
}
