using System.Globalization;

namespace Quorate.Diagnostics.Text;

/// <summary>Formats durations like Go: 1h2m3.5s, 12.5ms, 181.2µs, 0s.</summary>
internal static class GoDuration
{
    private const double NanosecondsPerTick = 100;
    private const double Thousand = 1000;

    public static string Format(TimeSpan duration)
    {
        if (duration == TimeSpan.Zero)
        {
            return "0s";
        }

        string sign = duration < TimeSpan.Zero ? "-" : "";
        duration = duration.Duration();
        return sign + (duration < TimeSpan.FromSeconds(1) ? BelowSecond(duration) : FromSecond(duration));
    }

    private static string BelowSecond(TimeSpan duration)
    {
        double nanoseconds = duration.Ticks * NanosecondsPerTick;
        return nanoseconds switch
        {
            < Thousand => Number(nanoseconds, "ns"),
            < Thousand * Thousand => Number(nanoseconds / Thousand, "µs"),
            _ => Number(nanoseconds / Thousand / Thousand, "ms"),
        };
    }

    private static string FromSecond(TimeSpan duration)
    {
        long hours = (long)duration.TotalHours;
        double fraction = (duration.Ticks % TimeSpan.TicksPerSecond) / (double)TimeSpan.TicksPerSecond;
        string seconds = Number(duration.Seconds + fraction, "s");
        if (hours > 0)
        {
            return $"{hours}h{duration.Minutes}m{seconds}";
        }

        return duration.Minutes > 0 ? $"{duration.Minutes}m{seconds}" : seconds;
    }

    private static string Number(double value, string unit) => value.ToString("0.#######", CultureInfo.InvariantCulture) + unit;
}
