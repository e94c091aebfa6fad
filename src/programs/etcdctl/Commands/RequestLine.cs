using System.Text.RegularExpressions;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.Commands;

/// <summary>Splits a line of "txn" or "watch --interactive" into words, which may be quoted (spec 07 §7.4).</summary>
internal static partial class RequestLine
{
    /// <summary>
    /// Matches a quoted word, a quotation mark that is never closed, or a plain word. The white space is listed, because \s would
    /// also split at the no-break and ideographic spaces within names and numbers.
    /// </summary>
    [GeneratedRegex("""
        "(?>[^"\\]+|\\.)*"|'[^']*'|["']|[^ \t\n\f\r]+
        """)]
    private static partial Regex Word { get; }

    /// <summary>Returns the words without their quotes.</summary>
    /// <param name="beginsComment">
    /// Is asked about each unquoted word that begins with #, and also gets the words before it. True ends the line there.
    /// </param>
    /// <exception cref="CommandException">A quoted word is malformed, not closed, or runs into other text.</exception>
    public static List<string> Words(string line, Func<List<string>, string, bool>? beginsComment = null)
    {
        var words = new List<string>();
        for (Match match = Word.Match(line); match.Success; match = match.NextMatch())
        {
            string word = match.Value;
            if (word[0] == '#' && beginsComment?.Invoke(words, word) == true)
            {
                break;
            }

            // A shell would join these parts. As two words, "/app"/tmp would be a range.
            if (word is ['"' or '\'', _, ..]
                && line.AsSpan(match.Index + match.Length) is [not (' ' or '\t' or '\f' or '\r'), ..])
            {
                throw new CommandException(ExitCodes.InvalidInput,
                    $"text follows a closing quotation mark: {line} (quote the whole word, and escape the quotes within it)");
            }

            words.Add(word switch
            {
                "\"" or "'" => throw new CommandException(ExitCodes.InvalidInput, $"a quotation mark is not closed: {line}"),
                ['"', ..] => GoText.FromBytes(
                    GoText.Unquote(word) ?? throw new CommandException(ExitCodes.InvalidInput, "invalid syntax")),
                ['\'', .. var literal, _] => literal,
                _ => word,
            });
        }

        return words;
    }
}
