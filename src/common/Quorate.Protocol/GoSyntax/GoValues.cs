namespace Quorate.Protocol.GoSyntax;

/// <summary>Parses the values of flags by the rules of Go's programs.</summary>
internal static class GoValues
{
    /// <summary>Parses 1, t, T, TRUE, true, True and their opposites. Returns false for any other text.</summary>
    public static bool TryBoolean(string text, out bool value)
    {
        value = text is "1" or "t" or "T" or "TRUE" or "true" or "True";
        return value || text is "0" or "f" or "F" or "FALSE" or "false" or "False";
    }

    /// <summary>
    /// Parses an integer with an optional sign. A prefix selects the base: 0x, 0b, and 0o or a leading zero for octal. A single
    /// underscore may separate two digits, or the prefix and a digit. Returns false for any other text.
    /// </summary>
    /// <param name="value">The number. A magnitude that needs more than 64 bits is given as 2 to the power of 64.</param>
    public static bool TryInteger(string text, out Int128 value)
    {
        value = 0;
        bool isNegative = text.StartsWith('-');
        string digits = (isNegative || text.StartsWith('+') ? text[1..] : text).ToLowerInvariant();
        (int radix, int prefix) = digits switch
        {
            ['0', 'x', ..] => (16, 2),
            ['0', 'b', ..] => (2, 2),
            ['0', 'o', ..] => (8, 2),
            ['0', _, ..] => (8, 1),
            _ => (10, 0),
        };
        if (digits.Length == prefix || digits is ['_', ..] or [.., '_'] || digits.Contains("__", StringComparison.Ordinal))
        {
            return false;
        }

        foreach (char each in digits[prefix..].Where(each => each != '_'))
        {
            int digit = each switch
            {
                >= '0' and <= '9' => each - '0',
                >= 'a' and <= 'z' => each - 'a' + 10,
                _ => radix,
            };
            if (digit >= radix)
            {
                return false;
            }

            value = Int128.Min((value * radix) + digit, Int128.One << 64);
        }

        value = isNegative ? -value : value;
        return true;
    }
}
