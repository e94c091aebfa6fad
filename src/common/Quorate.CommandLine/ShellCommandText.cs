using Quorate.Protocol.Text;

namespace Quorate.CommandLine;

/// <summary>Formats commands that the operator can copy into a shell.</summary>
internal static class ShellCommandText
{
    public static string Format(params IEnumerable<string> words) => string.Join(' ', words.Select(Quote));

    public static string Quote(string word)
    {
        if (word.Length > 0 && word.All(letter => char.IsAsciiLetterOrDigit(letter) || "-_./:=,@%+".Contains(letter)))
        {
            return word;
        }

        // Control characters and bytes that are not UTF-8 must not reach the terminal, so a word with them is written as $'...'
        // with escapes. They show as backslashes in Go's quoting, once the word's own backslashes and double quotes are left out.
        // The same goes for invisible characters: the output would escape them in a way that the shell does not undo.
        byte[] bytes = GoText.ToBytes(word);
        return GoText.Quote([.. bytes.Where(each => each is not ((byte)'\\' or (byte)'"'))]).Contains('\\')
            || InvisibleCharEscaper.OneLine(word) != word
            ? $"$'{string.Concat(bytes.Select(Escape))}'"
            : $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'";
    }

    private static string Escape(byte each) =>
        each is >= 0x20 and < 0x7f and not ((byte)'\\' or (byte)'\'') ? $"{(char)each}" : $"\\x{each:x2}";
}
