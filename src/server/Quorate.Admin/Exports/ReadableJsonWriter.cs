using System.Buffers;
using System.Globalization;
using System.Text.Unicode;
using Google.Protobuf;

namespace Quorate.Admin.Exports;

/// <summary>Writes the strings of a JSON file that people read, compare and edit.</summary>
/// <param name="isAscii">Whether to escape all characters outside ASCII.</param>
internal sealed class ReadableJsonWriter(TextWriter output, bool isAscii)
{
    /// <summary>The high surrogate of the invisible tag characters and variation selectors, which begin at U+E0000.</summary>
    private const char TagSurrogate = '\udb40';

    private static readonly SearchValues<byte> s_binary = SearchValues.Create(
        [.. Enumerable.Range(0, ' ').Where(code => code is not ('\t' or '\n' or '\r')).Select(Convert.ToByte)]);

    public static bool IsText(ByteString bytes) => !bytes.Span.ContainsAny(s_binary) && Utf8.IsValid(bytes.Span);

    /// <summary>
    /// Whether a character is written as an escape, because a diff would hide it or an editor may replace or normalize it. U+0300
    /// to U+036F are the combining accents.
    /// </summary>
    private static bool IsFragile(char letter) => char.IsControl(letter) || char.IsSeparator(letter)
        || char.GetUnicodeCategory(letter) == UnicodeCategory.Format || letter is >= '\u0300' and <= '\u036f';

    /// <summary>Writes bytes as text if they are text, and otherwise in base64, with "Base64" after the name.</summary>
    public void WriteField(string name, ByteString bytes)
    {
        bool isText = IsText(bytes);
        WriteString(isText ? name : name + "Base64");
        output.Write(": ");
        WriteString(isText ? bytes.ToStringUtf8() : bytes.ToBase64());
    }

    public void WriteString(ReadOnlySpan<char> text)
    {
        output.Write('"');
        int start = 0;
        for (int index = 0; index < text.Length; index++)
        {
            if (Escape(text[index], isTag: text[..(index + 1)] is [.., TagSurrogate] or [.., TagSurrogate, _]) is { } escaped)
            {
                output.Write(text[start..index]);
                output.Write(escaped);
                start = index + 1;
            }
        }

        output.Write(text[start..]);
        output.Write('"');
    }

    private string? Escape(char letter, bool isTag) => letter switch
    {
        '"' => "\\\"",
        '\\' => @"\\",
        >= ' ' and <= '~' => null,
        '\n' => @"\n",
        '\r' => @"\r",
        '\t' => @"\t",
        _ => isAscii || isTag || IsFragile(letter) ? $"\\u{(int)letter:x4}" : null,
    };
}
