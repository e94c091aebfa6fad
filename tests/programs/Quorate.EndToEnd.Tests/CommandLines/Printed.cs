using System.Text.RegularExpressions;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>What a command printed, and its exit code.</summary>
public sealed partial record Printed(string Output, string Error, int ExitCode)
{
    /// <summary>
    /// The same without what may differ: addresses, ids, times, sizes, log lines, the wording of help; and with what 3.7 prints
    /// where a rule says how it differs from 3.5.
    /// </summary>
    /// <param name="names">What to write for some texts.</param>
    public Printed Comparable(IReadOnlyList<string> words, IReadOnlyList<(string Text, string Name)> names)
    {
        string output = Plain(Output, names), error = Plain(Error, names);
        if (output.Contains("Usage:\n", StringComparison.Ordinal) || output.StartsWith("NAME:", StringComparison.Ordinal))
        {
            output = "HELP\n";
        }

        if (Misread().IsMatch(error))
        {
            // Help follows, on standard output in 3.5 and on standard error in 3.7; 3.5 tells the error twice.
            (output, error) = ("", error.Split('\n')[0] + "\n");
        }
        else if (error.StartsWith("Usage:\n", StringComparison.Ordinal))
        {
            error = "HELP\n" + error.TrimEnd('\n').Split('\n')[^1] + "\n";
        }

        return new Printed(As37(words, output), error, ExitCode);
    }

    /// <summary>The rules by which 3.7's fields and JSON differ from those of 3.5 (spec 07 §5).</summary>
    private static string As37(IReadOnlyList<string> words, string output)
    {
        if (words.Contains("json"))
        {
            output = output == "[]\n" ? "null\n" : output.Replace("clientURLS", "clientURLs", StringComparison.Ordinal);
        }

        if (words.Contains("fields"))
        {
            output = output.Replace("\"Revision\" : 0\n", "", StringComparison.Ordinal);
            return !words.Contains("--hex") ? output : Lease().Replace(output, match =>
                $"{match.Groups[1].Value}{long.Parse(match.Groups[2].Value, System.Globalization.CultureInfo.InvariantCulture):x16}\n");
        }

        return output;
    }

    private static string Plain(string text, IReadOnlyList<(string Text, string Name)> names)
    {
        text = Cause().Replace(LogLine().Replace(text, ""), "");
        foreach ((string from, string to) in names)
        {
            text = text.Replace(from, to, StringComparison.Ordinal);
        }

        text = Time().Replace(text, "TIME");
        text = Varying().Replace(text, "$1N");
        text = Indexes().Replace(text, "$1, N, N, N, ");
        text = Hash().Replace(text, "$1HASH");
        text = Size().Replace(text, "SIZE");
        text = Share().Replace(text, "PART");
        text = Version().Replace(text, "3.5.x");
        if (text.Contains("+--", StringComparison.Ordinal) && Loose().IsMatch(text))
        {
            // The widths of a table follow its cells.
            text = Blanks().Replace(Rule().Replace(text, "-"), " ");
            text = Cell().Replace(text, "| N ");
        }

        return text;
    }

    [GeneratedRegex("^Error: (unknown (flag|shorthand|command)|invalid argument|flag needs|accepts|required)")]
    private static partial Regex Misread();

    [GeneratedRegex("^(\\{\"level\"|stty: ).*\n", RegexOptions.Multiline)]
    private static partial Regex LogLine();

    /// <summary>Why no member answered, which ours says and Go's does not.</summary>
    [GeneratedRegex("(?<=context deadline exceeded): [^)\"\n]*")]
    private static partial Regex Cause();

    [GeneratedRegex(@"\b[0-9]+(\.[0-9]+)?(ms|µs|s)\b")]
    private static partial Regex Time();

    [GeneratedRegex("(\"(?:dbSize|dbSizeInUse|raftIndex|raftAppliedIndex|raftTerm|raft_term|ttl|TTL)\":|\"(?:DBSize|DBSizeInUse|RaftIndex|RaftAppliedIndex|RaftTerm|TTL)\" : )[0-9]+")]
    private static partial Regex Varying();

    [GeneratedRegex("((?:true|false), (?:true|false)), [0-9]+, [0-9]+, [0-9]+, ")]
    private static partial Regex Indexes();

    [GeneratedRegex("^(\"Hash\" : |http://ADDRESS:2379, )[0-9]+(?=,|$)", RegexOptions.Multiline)]
    private static partial Regex Hash();

    [GeneratedRegex("[0-9.]+ [kMG]?B\\b")]
    private static partial Regex Size();

    [GeneratedRegex("[0-9]+%")]
    private static partial Regex Share();

    [GeneratedRegex(@"3\.5\.[0-9]+")]
    private static partial Regex Version();

    [GeneratedRegex("TIME|SIZE|HASH")]
    private static partial Regex Loose();

    [GeneratedRegex("-+")]
    private static partial Regex Rule();

    [GeneratedRegex(" +")]
    private static partial Regex Blanks();

    [GeneratedRegex(@"\| [0-9]+ (?=\|)")]
    private static partial Regex Cell();

    [GeneratedRegex("(\"(?:Prev)?Lease\" : )([0-9]+)\n")]
    private static partial Regex Lease();
}
