using System.Globalization;
using System.Text;
using Quorate.Diagnostics.Text;

namespace Quorate.CommandLine;

/// <summary>Formats and parses values in the same way as Go.</summary>
internal static class GoText
{
    /// <summary>
    /// A byte that is not valid UTF-8 is stored in a string as the sum of this value and the byte. The result is a lone
    /// surrogate, which cannot occur in valid text.
    /// </summary>
    private const int EscapedByte = 0xdc00;

    /// <summary>Formats bytes like Go's %q: in double quotes, with escapes (spec 07 §5.3).</summary>
    public static string Quote(ReadOnlySpan<byte> bytes)
    {
        var text = new StringBuilder("\"");
        while (bytes.Length > 0)
        {
            if (Rune.DecodeFromUtf8(bytes, out Rune rune, out int length) != System.Buffers.OperationStatus.Done)
            {
                text.Append(CultureInfo.InvariantCulture, $"\\x{bytes[0]:x2}");
                bytes = bytes[1..];
                continue;
            }

            bytes = bytes[length..];
            switch (rune.Value)
            {
                case '"': text.Append("\\\""); break;
                case '\\': text.Append("\\\\"); break;
                case '\a': text.Append("\\a"); break;
                case '\b': text.Append("\\b"); break;
                case '\f': text.Append("\\f"); break;
                case '\n': text.Append("\\n"); break;
                case '\r': text.Append("\\r"); break;
                case '\t': text.Append("\\t"); break;
                case '\v': text.Append("\\v"); break;
                case < 0x20 or 0x7f: text.Append(CultureInfo.InvariantCulture, $"\\x{rune.Value:x2}"); break;
                default:
                    if (Rune.IsControl(rune)
                        || Rune.GetUnicodeCategory(rune) is UnicodeCategory.Format or UnicodeCategory.OtherNotAssigned
                        or UnicodeCategory.PrivateUse or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator
                        || (Rune.GetUnicodeCategory(rune) == UnicodeCategory.SpaceSeparator && rune.Value != ' '))
                    {
                        text.Append(rune.Value > 0xffff ? $"\\U{rune.Value:x8}" : $"\\u{rune.Value:x4}");
                    }
                    else
                    {
                        text.Append(rune.ToString());
                    }

                    break;
            }
        }

        return text.Append('"').ToString();
    }

    public static string Quote(string text) => Quote(Encoding.UTF8.GetBytes(text));

    /// <summary>
    /// Formats a key or a name for a table: as it is if it is not empty, has no space and needs no escape, and quoted otherwise.
    /// </summary>
    /// <param name="maxBytes">A longer value is cut to this many bytes, quoted, and followed by three dots.</param>
    internal static string Plain(ReadOnlySpan<byte> bytes, int maxBytes = 200)
    {
        string quoted = Quote(bytes[..Math.Min(bytes.Length, maxBytes)]);
        if (bytes.Length > maxBytes)
        {
            return quoted + "...";
        }

        return bytes.IsEmpty || quoted.AsSpan().ContainsAny('\\', ' ') ? quoted : quoted[1..^1];
    }

    /// <summary>
    /// Converts bytes to a string. Bytes that are not valid UTF-8 become lone surrogates, so that <see cref="ToBytes"/> can
    /// restore them.
    /// </summary>
    public static string FromBytes(ReadOnlySpan<byte> bytes)
    {
        var text = new StringBuilder();
        while (bytes.Length > 0)
        {
            if (Rune.DecodeFromUtf8(bytes, out Rune rune, out int length) == System.Buffers.OperationStatus.Done)
            {
                text.Append(rune.ToString());
            }
            else
            {
                text.Append((char)(EscapedByte + bytes[0]));
                length = 1;
            }

            bytes = bytes[length..];
        }

        return text.ToString();
    }

    public static byte[] ToBytes(string text)
    {
        var bytes = new List<byte>(text.Length);
        for (int index = 0; index < text.Length; index++)
        {
            if (char.IsLowSurrogate(text[index]))
            {
                bytes.Add((byte)(text[index] - EscapedByte));
                continue;
            }

            int length = char.IsHighSurrogate(text[index]) && index + 1 < text.Length ? 2 : 1;
            bytes.AddRange(Encoding.UTF8.GetBytes(text.Substring(index, length)));
            index += length - 1;
        }

        return [.. bytes];
    }

    /// <summary>
    /// Formats a lease id in hexadecimal like Go's %016x: padded with zeros to 16 characters, including a minus sign.
    /// </summary>
    public static string LeaseId(long id) => id < 0 ? "-" + (-(Int128)id).ToString("x15", CultureInfo.InvariantCulture)
        : id.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>Formats a duration like Go, for example 3.011912ms or 1.000485222s.</summary>
    public static string Duration(TimeSpan value) => GoDuration.Format(value);

    /// <summary>Formats a size with decimal units, for example 25 kB (spec 07 §6.3).</summary>
    public static string Size(long bytes) => ByteSize.Format(bytes);

    /// <summary>
    /// Parses a lease id, a signed hexadecimal number. On failure, <paramref name="fault"/> is Go's error message.
    /// </summary>
    public static bool TryHexInt64(string text, out long value, out string fault)
    {
        bool isNegative = text.StartsWith('-');
        string digits = isNegative || text.StartsWith('+') ? text[1..] : text;
        value = 0;
        if (digits.Length == 0 || digits.Any(digit => !char.IsAsciiHexDigit(digit)))
        {
            fault = $"strconv.ParseInt: parsing {Quote(text)}: invalid syntax";
            return false;
        }

        digits = digits.TrimStart('0');
        if (digits.Length > 16 || (digits.Length == 16 && ulong.Parse(digits, NumberStyles.AllowHexSpecifier,
            CultureInfo.InvariantCulture) > (isNegative ? 1UL << 63 : long.MaxValue)))
        {
            fault = $"strconv.ParseInt: parsing {Quote(text)}: value out of range";
            return false;
        }

        ulong magnitude = digits.Length == 0 ? 0
            : ulong.Parse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
        value = isNegative ? -(long)magnitude : (long)magnitude;
        fault = "";
        return true;
    }

    /// <summary>
    /// Parses a member id, an unsigned hexadecimal number. On failure, <paramref name="fault"/> is Go's error message.
    /// </summary>
    public static bool TryHexUInt64(string text, out ulong value, out string fault)
    {
        value = 0;
        if (text.Length == 0 || text.Any(digit => !char.IsAsciiHexDigit(digit)))
        {
            fault = $"strconv.ParseUint: parsing {Quote(text)}: invalid syntax";
            return false;
        }

        string digits = text.TrimStart('0');
        fault = $"strconv.ParseUint: parsing {Quote(text)}: value out of range";
        return digits.Length <= 16 && (digits.Length == 0
            || ulong.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out value));
    }

    /// <summary>Parses a decimal integer. On failure, <paramref name="fault"/> is Go's error message.</summary>
    public static bool TryInt64(string text, out long value, out string fault)
    {
        if (long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out value))
        {
            fault = "";
            return true;
        }

        bool isNumber = text.TrimStart('-', '+') is { Length: > 0 } digits && digits.All(char.IsAsciiDigit);
        fault = $"strconv.ParseInt: parsing {Quote(text)}: {(isNumber ? "value out of range" : "invalid syntax")}";
        return false;
    }

    /// <summary>Parses a Go string literal including its quotes; null if it is malformed.</summary>
    public static byte[]? Unquote(string literal)
    {
        if (literal.Length < 2 || literal[0] != literal[^1])
        {
            return null;
        }

        string body = literal[1..^1];
        if (literal[0] == '`')
        {
            return Encoding.UTF8.GetBytes(body.Replace("\r", "", StringComparison.Ordinal));
        }

        var bytes = new List<byte>();
        for (int index = 0; index < body.Length; index++)
        {
            if (body[index] == '"')
            {
                return null;
            }

            if (body[index] != '\\')
            {
                int length = char.IsHighSurrogate(body[index]) && index + 1 < body.Length ? 2 : 1;
                bytes.AddRange(Encoding.UTF8.GetBytes(body.Substring(index, length)));
                index += length - 1;
                continue;
            }

            if (++index >= body.Length || !TryEscape(body, ref index, bytes))
            {
                return null;
            }
        }

        return [.. bytes];
    }

    private static bool TryEscape(string body, ref int index, List<byte> bytes)
    {
        switch (body[index])
        {
            case 'a': bytes.Add(7); return true;
            case 'b': bytes.Add(8); return true;
            case 'f': bytes.Add(12); return true;
            case 'n': bytes.Add(10); return true;
            case 'r': bytes.Add(13); return true;
            case 't': bytes.Add(9); return true;
            case 'v': bytes.Add(11); return true;
            case '\\': bytes.Add((byte)'\\'); return true;
            case '"': bytes.Add((byte)'"'); return true;
            case 'x': return TryNumber(body, ref index, 1, 2, 16, bytes, isByte: true);
            case 'u': return TryNumber(body, ref index, 1, 4, 16, bytes, isByte: false);
            case 'U': return TryNumber(body, ref index, 1, 8, 16, bytes, isByte: false);
            case >= '0' and <= '7': return TryNumber(body, ref index, 0, 3, 8, bytes, isByte: true);
            default: return false;
        }
    }

    private static bool TryNumber(string body, ref int index, int skip, int length, int radix, List<byte> bytes, bool isByte)
    {
        int start = index + skip;
        if (start + length > body.Length)
        {
            return false;
        }

        long value = 0;
        foreach (char each in body.AsSpan(start, length))
        {
            int digit = char.IsAsciiHexDigit(each) ? Convert.ToInt32(each.ToString(), 16) : radix;
            if (digit >= radix)
            {
                return false;
            }

            value = (value * radix) + digit;
        }

        index = start + length - 1;
        if (isByte)
        {
            bytes.Add((byte)value);
            return value <= 255;
        }

        if (!Rune.IsValid((int)value))
        {
            return false;
        }

        bytes.AddRange(Encoding.UTF8.GetBytes(new Rune((int)value).ToString()));
        return true;
    }
}
