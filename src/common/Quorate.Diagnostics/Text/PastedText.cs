namespace Quorate.Diagnostics.Text;

/// <summary>
/// Recognises what blogs and word processors do to a command line: typographic dashes and quotation marks, and no-break spaces.
/// Keys, names and paths may have these characters, so a program only mentions them, and neither replaces nor refuses them.
/// </summary>
internal static class PastedText
{
    private const string Dashes = "\u2010\u2011\u2012\u2013\u2014\u2015\u2212\uFF0D";
    private const string Quotes = "\u2018\u2019\u201A\u201C\u201D\u201E\u2032\u2033";

    /// <summary>Returns what to write instead; null if nothing looks pasted. It repeats no value, which may be secret.</summary>
    /// <param name="error">The text of the failure, which may quote a value from a variable or a file.</param>
    public static string? FindRemedy(IEnumerable<string> arguments, string error = "")
    {
        string[] words = [.. arguments.TakeWhile(word => word != "--")];
        List<string> remedies = [];
        if (words.Select(Retyped).OfType<string>().ToArray() is { Length: > 0 } flags)
        {
            remedies.Add($"A typographic dash begins no flag: write {string.Join(", ", flags)} with plain hyphens");
        }

        IEnumerable<string> values = words.Prepend("").Zip(words, ValueOf);
        if (error.Any(Quotes.Contains) || values.Any(value => value.Length > 0 && Quotes.Contains(value[0])))
        {
            remedies.Add("Typographic quotation marks become part of a value: write plain ones (\" or '), or none");
        }

        if (words.Any(word => NameOf(word).Contains('\u00A0') && word.TrimStart('\u00A0') is "" or ['-', ..]))
        {
            remedies.Add("A no-break space separates no arguments: type the spaces of the command line again");
        }

        return remedies.Count > 0 ? string.Join(". ", remedies) : null;
    }

    /// <summary>Returns the message of a tool's failure, with a further line if its command line looks pasted.</summary>
    public static string Explain(IEnumerable<string> arguments, string error) =>
        FindRemedy(arguments, error) is { } remedy ? $"{error}\n{remedy}." : error;

    private static string NameOf(string word) => word.Split('=')[0];

    private static string ValueOf(string before, string word)
    {
        if (word.StartsWith('-'))
        {
            return word.Split('=', 2).ElementAtOrDefault(1) ?? "";
        }

        return before.StartsWith('-') && !before.Contains('=') ? word : "";
    }

    /// <summary>Returns the flag that a word with a typographic dash stands for; null for any other word.</summary>
    private static string? Retyped(string word)
    {
        string typed = NameOf(word), plain = string.Concat(typed.Select(letter => Dashes.Contains(letter) ? '-' : letter));
        string name = plain.TrimStart('-');
        if (plain == typed || plain == name || name is not [>= 'a' and <= 'z', ..]
            || !name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter == '-'))
        {
            return null;
        }

        return name.Length == 1 ? $"-{name}" : $"--{name}";
    }
}
