using System.Globalization;

namespace Quorate.Protocol;

/// <summary>
/// Writes and reads the text of <see cref="EtcdErrorKind.LimitExceeded"/>. The time to wait is in the text, because nothing else
/// reaches every client through every proxy. It precedes the limit's user or prefix, so that no name can imitate it.
/// </summary>
internal static class LimitErrorText
{
    public const string Start = "etcdserver: limit exceeded";

    private const string WaitStart = $"{Start}: try again in ";
    private const string WaitEnd = "s; ";

    /// <param name="limit">Names the limit, as in <c>user "a" is limited to 10 leases</c>.</param>
    /// <param name="wait">Null if waiting does not help.</param>
    public static string Of(string limit, TimeSpan? wait) => wait is { TotalMilliseconds: var milliseconds }
        ? string.Create(CultureInfo.InvariantCulture, $"{WaitStart}{Math.Ceiling(milliseconds) / 1000:0.###}{WaitEnd}{limit}")
        : $"{Start}: {limit}";

    /// <summary>Returns the time that an error asks the client to wait; null if it is not that of a rate limit above 0.</summary>
    public static TimeSpan? WaitOf(string text)
    {
        if (text.StartsWith(WaitStart, StringComparison.Ordinal)
            && text[WaitStart.Length..].Split(WaitEnd, 2) is [var number, _]
            && decimal.TryParse(number, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out decimal seconds))
        {
            return TimeSpan.FromMilliseconds((long)(Math.Min(seconds, int.MaxValue) * 1000));
        }

        return null;
    }
}
