using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

namespace Quorate.Raft.Tests;

/// <summary>
/// Scenarios.md maps each scenario of spec 08 §19 to the test that covers it. The file is generated from the scenario numbers in
/// the tests' comments, and must list every scenario. To regenerate it, set QUORATE_CONVERSATIONS to an output directory.
/// </summary>
public sealed partial class ScenarioTableTests
{
    private static readonly (char Letter, int Count)[] s_catalogue =
    [
        ('Q', 27), ('V', 22), ('E', 47), ('P', 20), ('L', 42), ('R', 40), ('F', 9), ('G', 12), ('S', 20), ('C', 37), ('T', 14),
        ('I', 14), ('D', 16), ('W', 12),
    ];

    [Fact]
    public void Every_Raft_scenario_in_the_spec_has_a_test_or_a_documented_reason_for_having_none()
    {
        var places = new SortedDictionary<string, SortedSet<string>>(StringComparer.Ordinal);
        string table = "";
        foreach (string resource in typeof(ScenarioTableTests).Assembly.GetManifestResourceNames())
        {
            using var reader = new StreamReader(typeof(ScenarioTableTests).Assembly.GetManifestResourceStream(resource)!);
            string text = reader.ReadToEnd().ReplaceLineEndings("\n");
            string[] parts = resource.Split('.');
            string name = $"{parts[^2]}.{parts[^1]}";
            if (name == "Scenarios.md")
            {
                table = text;
                text = text[text.IndexOf("# Elsewhere", StringComparison.Ordinal)..];
                name = "see below";
            }

            foreach (string row in text.Split('\n').Where(line => line.StartsWith('#') || line.Contains("///")
                || line.StartsWith('|'))
                .SelectMany(RowsIn))
            {
                (places.TryGetValue(row, out SortedSet<string>? files) ? files : places[row] = new(StringComparer.Ordinal))
                    .Add(name);
            }
        }

        string[] rows = [.. s_catalogue.SelectMany(group =>
            Enumerable.Range(1, group.Count).Select(number => Row(group.Letter, number)))];
        var made = new StringBuilder("# Scenarios of spec 08 §19 and their tests\n\n| scenario | test |\n|---|---|\n");
        foreach (string row in rows)
        {
            made.Append(CultureInfo.InvariantCulture,
                $"| {row} | {(places.TryGetValue(row, out var files) ? string.Join(", ", files) : "none")} |\n");
        }

        made.Append('\n').Append(table[table.IndexOf("# Elsewhere", StringComparison.Ordinal)..]);
        if (Environment.GetEnvironmentVariable("QUORATE_CONVERSATIONS") is { } directory)
        {
            File.WriteAllText(Path.Combine(directory, "Scenarios.md"), made.ToString());
        }

        Assert.DoesNotContain(rows, row => !places.ContainsKey(row));
        Assert.Equal(table, made.ToString());
    }

    private static IEnumerable<string> RowsIn(string line)
    {
        foreach (Match range in RangeOfRows().Matches(line))
        {
            int first = Number(range.Groups[2]), last = Number(range.Groups[3]);
            for (int number = first; number <= last; number++)
            {
                yield return Row(range.Groups[1].Value[0], number);
            }
        }

        foreach (Match row in SingleRow().Matches(line))
        {
            yield return row.Value;
        }
    }

    private static int Number(Group group) => int.Parse(group.Value, CultureInfo.InvariantCulture);

    private static string Row(char letter, int number) => $"{letter}{number:D2}";

    [GeneratedRegex(@"\b([A-Z])(\d\d) to \1(\d\d)\b")]
    private static partial Regex RangeOfRows();

    [GeneratedRegex(@"\b[A-Z]\d\d\b")]
    private static partial Regex SingleRow();
}
