using System.Globalization;

namespace Quorate.Http.Rpc;

/// <summary>The header grpc-timeout, which is a number with a unit (gRPC over HTTP/2).</summary>
internal static class GrpcTimeout
{
    private const int MaxDigits = 8;

    /// <summary>
    /// Parses a timeout. Returns false if it is malformed. Timeouts of <c>int.MaxValue</c> milliseconds (about 24 days) or more
    /// become <see cref="TimeSpan.MaxValue"/>, which means no timeout.
    /// </summary>
    public static bool TryParse(string text, out TimeSpan timeout)
    {
        const double NanosecondsPerTick = 100;
        timeout = default;
        if (text.Length < 2 || !TryCount(text, out long count))
        {
            return false;
        }

        double ticks = text[^1] switch
        {
            'H' => count * (double)TimeSpan.TicksPerHour,
            'M' => count * (double)TimeSpan.TicksPerMinute,
            'S' => count * (double)TimeSpan.TicksPerSecond,
            'm' => count * (double)TimeSpan.TicksPerMillisecond,
            'u' => count * (double)TimeSpan.TicksPerMicrosecond,
            'n' => Math.Ceiling(count / NanosecondsPerTick),
            _ => double.NaN,
        };
        timeout = ticks >= int.MaxValue * (double)TimeSpan.TicksPerMillisecond ? TimeSpan.MaxValue
            : TimeSpan.FromTicks((long)ticks);
        return !double.IsNaN(ticks);
    }

    /// <summary>
    /// Returns etcd's error message for a malformed timeout of a gRPC call; null if the timeout is valid. It is stricter than
    /// <c>TryParse</c>, which also accepts more than eight digits, as calls of the JSON gateway may have.
    /// </summary>
    public static string? GetValidationError(string text)
    {
        if (text.Length < 2)
        {
            return $"transport: timeout string is too short: \"{text}\"";
        }

        if (text.Length > MaxDigits + 1)
        {
            return $"transport: timeout string is too long: \"{text}\"";
        }

        if (text[^1] is not ('H' or 'M' or 'S' or 'm' or 'u' or 'n'))
        {
            return $"transport: timeout unit is not recognized: \"{text}\"";
        }

        return TryCount(text, out _) ? null : $"strconv.ParseInt: parsing \"{text[..^1]}\": invalid syntax";
    }

    private static bool TryCount(string text, out long count) =>
        long.TryParse(text.AsSpan(0, text.Length - 1), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out count);
}
