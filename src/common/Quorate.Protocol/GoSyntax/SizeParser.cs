using System.Globalization;

namespace Quorate.Protocol.GoSyntax;

/// <summary>Parses sizes as people type them: 4096, 500kB, "1.5 GB", 64MiB, 2G, 512Mi.</summary>
internal static class SizeParser
{
    /// <summary>Returns the number of bytes; null if the text is no size. Units with an "i" are powers of 1024.</summary>
    public static long? Parse(string text)
    {
        text = text is ['+', .. var unsigned] ? unsigned : text;
        int digits = text.AsSpan().LastIndexOfAnyInRange('0', '9') + 1;
        string unit = text[digits..].Trim().ToUpperInvariant();
        unit = unit.EndsWith('B') ? unit[..^1] : unit;
        int power = unit is [_] or [_, 'I'] ? "KMGT".IndexOf(unit[0], StringComparison.Ordinal) + 1 : 0;
        if ((power == 0 && unit.Length > 0) || IsAmbiguous(text[..digits])
            || !decimal.TryParse(text[..digits], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out decimal number)
            || (power == 0 && number != decimal.Truncate(number)))
        {
            return null;
        }

        for (; power > 0 && number <= long.MaxValue; power--)
        {
            number *= unit.Length == 2 ? 1024 : 1000;
        }

        return number <= long.MaxValue ? (long)number : null;
    }

    /// <summary>
    /// Whether a number has one to three digits, a point and exactly three more digits, such as 1.000 or 12.500, and does not
    /// begin with 0. It is refused as ambiguous, because in much of the world such a point separates thousands.
    /// </summary>
    private static bool IsAmbiguous(string number) => number is [not '0', .., '.', _, _, _] and { Length: <= 7 };
}
