using System.Globalization;
using Quorate.Protocol.GoSyntax;

namespace Quorate.CommandLine;

/// <summary>Parses and prints the points in time that operators give to commands.</summary>
internal static class TimeText
{
    public const string Examples = "2026-12-23T10:00Z, \"2026-12-23 10:00 UTC\", the output of date(1), Unix seconds or -10m";

    /// <summary>
    /// The smallest number that is accepted as Unix seconds. A smaller one would be a time before 1974, so it is more likely a
    /// revision that was given to the wrong flag.
    /// </summary>
    private const decimal FirstUnixSecond = 100_000_000;
    private const decimal LastUnixSecond = 99_999_999_999;

    private static readonly CultureInfo s_culture = CultureInfo.InvariantCulture;
    private static readonly DateTimeFormatInfo s_dayFirst =
        new() { ShortDatePattern = "dd/MM/yyyy", MonthDayPattern = "dd MMMM" };

    /// <summary>
    /// Parses a date and time with a zone, the output of date(1), Unix seconds, or a time before now such as -10m or -1d12h.
    /// </summary>
    /// <param name="flag">The name of the flag, without dashes, for the error.</param>
    /// <param name="time">Supplies the present, and the zone whose abbreviations are understood.</param>
    /// <exception cref="CommandException">The text is no time or ambiguous, or its zone is missing or unknown.</exception>
    public static DateTimeOffset Parse(string flag, string text, TimeProvider time)
    {
        string given = text.Trim();
        if (given.StartsWith('-') && Durations.TryParse(given[1..], out TimeSpan ago) && ago > TimeSpan.Zero)
        {
            return time.GetUtcNow() - ago;
        }

        if (decimal.TryParse(given.TrimStart('@'), NumberStyles.AllowDecimalPoint, s_culture, out decimal seconds))
        {
            return seconds is >= FirstUnixSecond and <= LastUnixSecond
                ? DateTimeOffset.FromUnixTimeMilliseconds((long)(seconds * 1000))
                : throw NoTime(flag, text);
        }

        List<string> words = [.. given.Split(' ', StringSplitOptions.RemoveEmptyEntries)];
        int clock = words.FindIndex(word => word.Contains(':'));
        string? zone = clock < 0 ? null : TakeZoneName(words, clock);
        if (clock >= 0 && clock < words.Count - 1 && words[^1] is { Length: 4 } year && year.All(char.IsAsciiDigit))
        {
            // date(1) prints the year last. Move it in front of the time of day, next to the rest of the date.
            words.RemoveAt(words.Count - 1);
            words.Insert(clock, year);
        }

        string rest = string.Join(' ', words);
        if (!DateTime.TryParse(rest, s_culture, DateTimeStyles.RoundtripKind, out DateTime plain)
            || !DateTimeOffset.TryParse(rest, s_culture, DateTimeStyles.AssumeUniversal, out DateTimeOffset moment))
        {
            throw NoTime(flag, text);
        }

        if (DateTimeOffset.TryParse(rest, s_dayFirst, DateTimeStyles.AssumeUniversal, out DateTimeOffset other)
            && other != moment)
        {
            throw CommandException.BadArguments(string.Create(s_culture,
                $"--{flag} {text} is ambiguous: write the date as {other:yyyy-MM-dd} or {moment:yyyy-MM-dd}"));
        }

        if (plain.Kind != DateTimeKind.Unspecified || zone is "UTC" or "GMT")
        {
            return moment;
        }

        return InLocalZone(plain, zone, time.LocalTimeZone) ?? throw CommandException.BadArguments(zone is null
            ? $"--{flag} {text} has no time zone: add Z for UTC, or an offset such as +02:00"
            : $"--{flag} {text}: {zone} is not this host's zone at that time, so write an offset such as +02:00 in its place");
    }

    /// <summary>Prints a time in UTC, in a form that <see cref="Parse"/> takes.</summary>
    public static string Text(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-ddTHH:mm:ss.fffZ", s_culture).Replace(".000", "", StringComparison.Ordinal);

    /// <summary>Prints a time that is given in milliseconds since 1970, in UTC.</summary>
    public static string Text(long time) => Text(DateTimeOffset.FromUnixTimeMilliseconds(time));

    private static CommandException NoTime(string flag, string text) =>
        CommandException.BadArguments($"--{flag} must be a time such as {Examples}, not {GoText.Quote(text)}");

    /// <summary>Removes a word such as UTC or CEST that follows the time of day, and returns it.</summary>
    private static string? TakeZoneName(List<string> words, int clock)
    {
        int index = words.FindIndex(clock + 1, word => word.Length is >= 3 and <= 5 && word.All(char.IsAsciiLetter));
        if (index < 0 || s_culture.DateTimeFormat.AbbreviatedMonthNames.Contains(words[index]))
        {
            return null;
        }

        string zone = words[index].ToUpperInvariant();
        words.RemoveAt(index);
        return zone;
    }

    /// <summary>
    /// Returns the time with its offset if the abbreviation is the one that the local zone uses at that time; otherwise null.
    /// Other abbreviations are not accepted, because some, such as CST, have several meanings.
    /// </summary>
    private static DateTimeOffset? InLocalZone(DateTime plain, string? name, TimeZoneInfo zone)
    {
        TimeSpan[] offsets = zone.IsAmbiguousTime(plain) ? zone.GetAmbiguousTimeOffsets(plain) : [zone.GetUtcOffset(plain)];
        foreach (TimeSpan offset in name is null ? [] : offsets)
        {
            var moment = new DateTimeOffset(plain, offset);
            if (name == (zone.IsDaylightSavingTime(moment) ? zone.DaylightName : zone.StandardName))
            {
                return moment;
            }
        }

        return null;
    }
}
