using System.Text;
using System.Text.RegularExpressions;
using Quorate.CommandLine;

namespace Quorate.Admin.Exports;

/// <summary>Names what a file has at the place where it stops being JSON.</summary>
internal static partial class JsonMistake
{
    /// <summary>Enough for the comments before a token.</summary>
    private const int MaxBytes = 1 << 16;

    /// <param name="rest">The input after the last token that could be read.</param>
    /// <param name="hasBegun">Whether there is such a token.</param>
    /// <param name="needsComma">Whether that token has ended a value in a list or an object.</param>
    public static string Describe(ReadOnlySpan<byte> rest, bool hasBegun, bool needsComma)
    {
        Match found = NextWord().Match(Encoding.UTF8.GetString(rest[..Math.Min(rest.Length, MaxBytes)]));
        string word = found.Groups["word"].Value;
        return word switch
        {
            _ when word.ContainsAny('\0', '\uFFFD') => "the file is neither in UTF-8, nor does it begin with a byte order mark",
            ['#', ..] => "found a comment with #, which must begin with // instead",
            "---" or "-" or [.., ':'] when !hasBegun => "the file looks like YAML, but must be JSON",
            ['"' or '{' or '[' or (>= '0' and <= '9'), ..] when needsComma && !found.Groups["comma"].Success =>
                "a comma is missing before it",

            // A string is not quoted, because it may be a secret.
            ['"', ..] => "found a string with a line break or a wrong escape, or a name without a colon",
            _ => $"found {GoText.Quote(word)}",
        };
    }

    [GeneratedRegex(@"^(?>\s+|//.*|/\*[\s\S]*?\*/|(?<comma>,)(?!\s*,))*(?<word>\S{0,30})")]
    private static partial Regex NextWord();
}
