using System.Buffers;
using System.Globalization;
using System.Text.Unicode;
using Google.Protobuf;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Exports;

/// <summary>
/// Writes the file of an export: JSON with one line for each key, and one for each line of a text value that has several. It has
/// no revisions or lease IDs, so the same data gives the same file. It is valid JSON only after <see cref="End"/>.
/// </summary>
/// <param name="isAscii">Whether to escape all characters outside ASCII.</param>
internal sealed class ExportWriter(TextWriter output, ByteString prefix, bool isAscii)
{
    /// <summary>The high surrogate of the invisible tag characters and variation selectors, which begin at U+E0000.</summary>
    private const char TagSurrogate = '\udb40';

    private static readonly SearchValues<byte> s_binary = SearchValues.Create(
        [.. Enumerable.Range(0, ' ').Where(code => code is not ('\t' or '\n' or '\r')).Select(Convert.ToByte)]);

    public long Count { get; private set; }

    /// <summary>The number of keys written so far that have a lease.</summary>
    public long Leased { get; private set; }

    public void Add(KeyValue pair)
    {
        BeginIfEmpty();
        output.Write(Count++ == 0 ? "\n    {" : ",\n    {");
        WriteField("key", pair.Key);
        Leased += pair.Lease == 0 ? 0 : 1;
        output.Write(pair.Lease == 0 ? ", " : ", \"leased\": true, ");
        if (pair.Value.Span.TrimEnd((byte)'\n').Contains((byte)'\n') && IsText(pair.Value))
        {
            WriteLines(pair.Value.ToStringUtf8());
        }
        else
        {
            WriteField("value", pair.Value);
        }

        output.Write('}');
    }

    public void End()
    {
        BeginIfEmpty();
        output.Write("\n  ]\n}\n");
        output.Flush();
    }

    private static bool IsText(ByteString bytes) => !bytes.Span.ContainsAny(s_binary) && Utf8.IsValid(bytes.Span);

    /// <summary>
    /// Whether a character is written as an escape, because a diff would hide it or an editor may replace or normalize it. U+0300
    /// to U+036F are the combining accents.
    /// </summary>
    private static bool IsFragile(char letter) => char.IsControl(letter) || char.IsSeparator(letter)
        || char.GetUnicodeCategory(letter) == UnicodeCategory.Format || letter is >= '\u0300' and <= '\u036f';

    private void BeginIfEmpty()
    {
        if (Count == 0)
        {
            output.Write("{\n  ");
            WriteField("prefix", prefix);
            output.Write(",\n  \"keys\": [");
        }
    }

    private void WriteField(string name, ByteString bytes)
    {
        bool isText = IsText(bytes);
        WriteString(isText ? name : name + "Base64");
        output.Write(": ");
        WriteString(isText ? bytes.ToStringUtf8() : bytes.ToBase64());
    }

    private void WriteLines(ReadOnlySpan<char> text)
    {
        foreach (Range line in text.Split('\n'))
        {
            output.Write(line.Start.Value == 0 ? "\"lines\": [\n      " : ",\n      ");
            WriteString(text[line]);
        }

        output.Write("\n    ]");
    }

    private void WriteString(ReadOnlySpan<char> text)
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
