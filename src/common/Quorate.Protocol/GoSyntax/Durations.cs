using System.Globalization;

namespace Quorate.Protocol.GoSyntax;

/// <summary>Parses durations in Go's format, such as 1h30m, 500ms or 2.5s, and also with days of 24 hours: 7d.</summary>
internal static class Durations
{
    /// <summary>
    /// Go's longest duration, in ticks of 100 ns. Go counts nanoseconds in a signed 64-bit number, which holds about 292 years.
    /// </summary>
    private const long MaxTicks = long.MaxValue / TimeSpan.NanosecondsPerTick;

    /// <summary>
    /// The length of each unit in ticks of 100 ns. Microseconds may be written with the micro sign or with the Greek letter mu.
    /// </summary>
    private static readonly (string Unit, double Ticks)[] s_units =
    [
        ("ns", 0.01), ("us", 10), ("\u00b5s", 10), ("\u03bcs", 10), ("ms", TimeSpan.TicksPerMillisecond),
        ("s", TimeSpan.TicksPerSecond), ("m", TimeSpan.TicksPerMinute), ("h", TimeSpan.TicksPerHour), ("d", TimeSpan.TicksPerDay),
    ];

    /// <summary>Returns false if the text is malformed, or the duration exceeds Go's maximum of about 292 years.</summary>
    public static bool TryParse(string text, out TimeSpan value)
    {
        value = default;
        ReadOnlySpan<char> rest = text;
        bool isNegative = rest.StartsWith("-");
        rest = rest is ['+' or '-', ..] ? rest[1..] : rest;
        if (rest.Length == 0)
        {
            return false;
        }

        if (rest is "0")
        {
            return true;
        }

        double total = 0;
        while (rest.Length > 0)
        {
            int digits = rest.IndexOfAnyExcept("0123456789.");
            if (digits <= 0 || !TryParseNumber(rest[..digits], out double number))
            {
                return false;
            }

            rest = rest[digits..];
            int letters = rest.IndexOfAny("0123456789.");
            string unit = (letters < 0 ? rest : rest[..letters]).ToString();
            (string Unit, double Ticks) known = s_units.FirstOrDefault(each => each.Unit == unit);
            if (known.Unit is null)
            {
                return false;
            }

            total += number * known.Ticks;
            rest = rest[unit.Length..];
        }

        if (total > MaxTicks)
        {
            return false;
        }

        // A duration above zero but below 100 ns becomes one tick, not zero, because zero often means a default value.
        long ticks = Math.Clamp((long)Math.Round(total), total > 0 ? 1 : 0, MaxTicks);
        value = new TimeSpan(isNegative ? -ticks : ticks);
        return true;
    }

    /// <summary>
    /// Parses a duration in the settings of a .NET program. Besides Go's format, it accepts a plain number of seconds, and the
    /// format of <see cref="TimeSpan"/>, such as 01:30:00.
    /// </summary>
    internal static bool TryParseSetting(string text, out TimeSpan value)
    {
        if (text.Split(':') is [var first, _, ..] parts)
        {
            // Refuse the forms that TimeSpan reads in a surprising way: it takes 1:30 for 90 minutes, and 24:00:00 for 24 days.
            // So accept only d.hh:mm[:ss], d:hh:mm:ss, and hh:mm:ss below one day.
            return TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out value)
                && (first.Contains('.', StringComparison.Ordinal) || parts.Length == 4 || (parts.Length == 3 && value.Days == 0));
        }

        int end = text.AsSpan().LastIndexOfAny("0123456789. ") + 1;
        if (double.TryParse(text.AsSpan(0, end), NumberStyles.Float, CultureInfo.InvariantCulture, out double count)
            && Array.Find(s_units, each => each.Unit == (end == text.Length ? "s" : text[end..])) is (not null, var ticks)
            && Math.Abs(count * ticks) < long.MaxValue)
        {
            value = new TimeSpan((long)Math.Round(count * ticks));
            return true;
        }

        return TryParse(text, out value);
    }

    private static bool TryParseNumber(ReadOnlySpan<char> digits, out double number) =>
        double.TryParse(digits, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out number);
}
