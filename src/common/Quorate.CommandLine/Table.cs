using System.Text;
using Quorate.Protocol.Text;

namespace Quorate.CommandLine;

/// <summary>
/// Formats a table like etcdctl 3.4 and 3.5: borders of plus, minus and bar, a centred header, and right-aligned cells
/// (spec 07 §6.2).
/// </summary>
internal sealed class Table(params string[] columns)
{
    private const int WrapWidth = 30;

    private readonly List<string[]> _rows = [];

    public void Add(params string[] cells) => _rows.Add(cells);

    public override string ToString()
    {
        string[] header = [.. columns.Select(Header)];
        List<string[][]> rows = [.. _rows.Select(row => row.Select(Lines).ToArray())];
        int[] widths = [.. Enumerable.Range(0, columns.Length)
            .Select(column => rows.SelectMany(row => row[column]).Append(header[column]).Max(cell => cell.Length))];
        var text = new StringBuilder();
        string rule = "+" + string.Concat(widths.Select(width => new string('-', width + 2) + "+")) + "\n";
        text.Append(rule);
        Line(text, widths, header, Centred);
        text.Append(rule);
        foreach (string[][] row in rows)
        {
            for (int line = 0; line < row.Max(cell => cell.Length); line++)
            {
                Line(text, widths, [.. row.Select(cell => line < cell.Length ? cell[line] : "")], (cell, width) =>
                    cell.PadLeft(width));
            }
        }

        return text.Append(rule).ToString();
    }

    /// <summary>Formats the table without borders, with one line for each row and left-aligned cells.</summary>
    internal string ToColumns()
    {
        string[][] rows = [[.. columns.Select(Header)],
            .. _rows.Select(row => Array.ConvertAll(row, InvisibleCharEscaper.OneLine))];
        int[] widths = [.. columns.Select((_, at) => rows.Max(row => row[at].Length))];
        return string.Concat(rows.Select(row =>
            string.Join("  ", row.Select((cell, at) => cell.PadRight(widths[at]))).TrimEnd() + "\n"));
    }

    private static void Line(StringBuilder text, int[] widths, string[] cells, Func<string, int, string> pad)
    {
        text.Append('|');
        for (int column = 0; column < cells.Length; column++)
        {
            text.Append(' ').Append(pad(cells[column], widths[column])).Append(" |");
        }

        text.Append('\n');
    }

    private static string Centred(string cell, int width)
    {
        int left = (width - cell.Length) / 2;
        return new string(' ', left) + cell + new string(' ', width - cell.Length - left);
    }

    private static string Header(string name) => name.Replace('_', ' ').Trim().ToUpperInvariant();

    /// <summary>Splits the text of a wide cell into lines at its spaces.</summary>
    private static string[] Lines(string cell)
    {
        // Escapes make a cell wider, so they must be in place before it is measured.
        cell = InvisibleCharEscaper.Lines(cell.Trim());
        if (cell.Length <= WrapWidth || !cell.Contains(' ', StringComparison.Ordinal))
        {
            return cell.Split('\n');
        }

        var lines = new List<string>();
        string line = "";
        foreach (string word in cell.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            if (line.Length > 0 && line.Length + 1 + word.Length > WrapWidth)
            {
                lines.Add(line);
                line = word;
            }
            else
            {
                line = line.Length == 0 ? word : $"{line} {word}";
            }
        }

        lines.Add(line);
        return [.. lines];
    }
}
