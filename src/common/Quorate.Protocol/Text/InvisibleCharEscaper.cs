using System.Globalization;
using System.Text;

namespace Quorate.Protocol.Text;

/// <summary>
/// Escapes characters that a reader cannot see, but that can control a terminal, reverse the direction of a line, or make two
/// names look alike. Names, zones and error messages come from other people and hosts, so the programs apply this rule to all
/// text at the point where they output it, and the code that composes a message need not care.
/// </summary>
/// <remarks>
/// The escapes are those of JSON. In JSON such characters can occur only within strings, so a whole document can be escaped, and
/// a parser still gets the same values. The web console has the same rule in parts/bytes.js.
/// </remarks>
internal static class InvisibleCharEscaper
{
    /// <summary>Escapes text that may have several lines. Line breaks and tabs are kept.</summary>
    public static string Lines(string text) => Escape(text, keepsLayout: true);

    /// <summary>Escapes text that must stay in one line, such as a cell of a table.</summary>
    public static string OneLine(string text) => Escape(text, keepsLayout: false);

    private static string Escape(string text, bool keepsLayout)
    {
        StringBuilder? escaped = null;
        int copied = 0;
        bool mayJoin = false;
        for (int index = 0, length; index < text.Length; index += length)
        {
            // Skip a whole run of printable ASCII at once. It needs no escapes.
            if (text[index] is >= ' ' and <= '~')
            {
                length = text.AsSpan(index).IndexOfAnyExceptInRange(' ', '~') is >= 0 and int run ? run : text.Length - index;
                mayJoin = false;
                continue;
            }

            _ = Rune.DecodeFromUtf16(text.AsSpan(index), out Rune letter, out length);
            bool isInvisible = IsInvisible(letter);

            // Persian, Indic scripts and emoji need a zero-width joiner or non-joiner after some of their characters. So U+200C
            // and U+200D are kept directly after a visible character outside ASCII, which mayJoin records.
            bool isKept = !isInvisible || (mayJoin && letter.Value is 0x200c or 0x200d)
                || (keepsLayout && text.AsSpan(index) is ['\n' or '\t', ..] or ['\r', '\n', ..]);
            mayJoin = !isInvisible && !letter.IsAscii;
            if (!isKept)
            {
                (escaped ??= new StringBuilder()).Append(text, copied, index - copied);
                foreach (char unit in text.AsSpan(index, length))
                {
                    escaped.Append(unit switch { '\n' => @"\n", '\r' => @"\r", '\t' => @"\t", _ => $"\\u{(int)unit:x4}" });
                }

                copied = index + length;
            }
        }

        return escaped?.Append(text.AsSpan(copied)).ToString() ?? text;
    }

    /// <summary>
    /// Whether a character is a control or format character, or a line or paragraph separator. The listed numbers are the
    /// grapheme joiner and the Hangul fillers, which are blank too, but belong to other Unicode categories.
    /// </summary>
    public static bool IsInvisible(Rune letter) => letter.Value is 0x34f or 0x115f or 0x1160 or 0x3164 or 0xffa0
        || Rune.GetUnicodeCategory(letter) is UnicodeCategory.Control or UnicodeCategory.Format
            or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator;
}
