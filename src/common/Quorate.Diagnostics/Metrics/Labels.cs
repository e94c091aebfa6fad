using System.Text;

namespace Quorate.Diagnostics.Metrics;

/// <summary>Formats the labels of a series as they appear between the braces in Prometheus' text format: a="1",b="2".</summary>
internal static class Labels
{
    public static string Text(string family, string[] names, ReadOnlySpan<string> values)
    {
        if (values.Length != names.Length)
        {
            throw new ArgumentException($"{family} has {names.Length} labels");
        }

        var text = new StringBuilder(128);
        for (int index = 0; index < values.Length; index++)
        {
            text.Append(index == 0 ? "" : ",").Append(names[index]).Append("=\"").Append(Escape(values[index])).Append('"');
        }

        return text.ToString();
    }

    private static string Escape(string value) => !value.AsSpan().ContainsAny('\\', '"', '\n') ? value
        : value.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal)
            .Replace("\n", "\\n", StringComparison.Ordinal);
}
