using System.Text;

namespace Quorate.CommandLine;

/// <summary>Parses a list in a single argument. It is a CSV record: double quotes protect commas (spec 07 §1).</summary>
internal static class CommaSeparated
{
    /// <summary>Splits the text at the commas outside double quotes, and trims the values that have none.</summary>
    /// <param name="fault">The error message in the wording of Go's tools; null if the list is valid.</param>
    public static IReadOnlyList<string> Parse(string text, out string? fault)
    {
        fault = null;
        var values = new List<string>();
        for (int index = 0; text.Length > 0 && fault is null; index++)
        {
            values.Add(index < text.Length && text[index] == '"'
                ? Quoted(text, ref index, out fault)
                : Bare(text, ref index, out fault));
            if (index >= text.Length)
            {
                break;
            }
        }

        return values;
    }

    private static string Bare(string text, ref int index, out string? error)
    {
        int start = index, comma = text.IndexOf(',', start);
        index = comma < 0 ? text.Length : comma;
        int quote = text.IndexOf('"', start, index - start);
        error = quote < 0 ? null : $"parse error on line 1, column {quote + 1}: bare \" in non-quoted field";
        return text[start..index].Trim();
    }

    private static string Quoted(string text, ref int index, out string? error)
    {
        var value = new StringBuilder();
        for (index++; index < text.Length; index++)
        {
            if (text[index] != '"')
            {
                value.Append(text[index]);
            }
            else if (index + 1 < text.Length && text[index + 1] == '"')
            {
                value.Append(text[index++]);
            }
            else
            {
                index++;
                error = index == text.Length || text[index] == ',' ? null : Missing(index);
                return value.ToString();
            }
        }

        error = Missing(index + 1);
        return value.ToString();
    }

    private static string Missing(int column) =>
        $"parse error on line 1, column {column}: extraneous or missing \" in quoted-field";
}
