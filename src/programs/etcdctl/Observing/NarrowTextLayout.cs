using System.Text;

namespace Quorate.Etcdctl.Observing;

/// <summary>
/// Lays text out for 80 columns. It never cuts a word or a table cell, so a line with a very long one can be wider.
/// </summary>
internal static class NarrowTextLayout
{
    private const int Width = 80;
    private const int Gap = 2;

    /// <summary>Breaks a paragraph at its spaces, and indents the further lines.</summary>
    public static string Wrap(string paragraph)
    {
        int end = paragraph.Length > Width ? paragraph.LastIndexOf(' ', Width) : -1;
        return end <= Gap ? paragraph : $"{paragraph[..end]}\n{Wrap(" " + paragraph[end..])}";
    }

    /// <summary>Aligns cells in columns. After a cell that is too wide, its row continues on the next line, as in df.</summary>
    public static string Columns(string[] titles, IEnumerable<string[]> cells)
    {
        string[][] rows = [[.. titles.Select(title => title.ToUpperInvariant())], .. cells];
        int[] widths = [.. titles[..^1].Select((_, at) => rows.Max(row => row[at].Length)), titles[^1].Length];
        while (widths.Sum(width => width + Gap) - Gap > Width
            && Enumerable.Range(0, widths.Length).MaxBy(at => widths[at] - titles[at].Length) is var widest
            && widths[widest] > titles[widest].Length)
        {
            widths[widest] = rows.Select(row => row[widest].Length).Where(length => length < widths[widest]).Max();
        }

        var text = new StringBuilder();
        foreach (string[] row in rows)
        {
            for (int at = 0, start = 0, used = 0; at < row.Length; start += widths[at++] + Gap)
            {
                int column = Math.Clamp(Width - row[at].Length, Math.Min(start, Gap), start);
                if (at > 0 && (column < start || column < used + Gap))
                {
                    text.Append('\n');
                    used = 0;
                }

                text.Append(' ', column - used).Append(row[at]);
                used = column + row[at].Length;
            }

            text.Append('\n');
        }

        return text.ToString();
    }
}
