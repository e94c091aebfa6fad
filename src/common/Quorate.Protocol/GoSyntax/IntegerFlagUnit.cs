using System.Globalization;

namespace Quorate.Protocol.GoSyntax;

/// <summary>
/// The unit of one of etcd's integer flags, such as bytes or milliseconds. With it, the flag also accepts a size or a duration,
/// such as 8GB or 500ms.
/// </summary>
internal sealed class IntegerFlagUnit
{
    public static readonly IntegerFlagUnit Bytes = new("bytes, or a size such as 8GB or 512MiB", SizeParser.Parse, 1);
    public static readonly IntegerFlagUnit Mebibytes = new("mebibytes, such as 100 or 1GiB", SizeParser.Parse, 1 << 20);
    public static readonly IntegerFlagUnit Milliseconds =
        new("milliseconds, such as 100 or 1s", Ticks, TimeSpan.TicksPerMillisecond);
    public static readonly IntegerFlagUnit Seconds = new("seconds, such as 60 or 5m", Ticks, TimeSpan.TicksPerSecond);

    private readonly Func<string, long?> _parse;
    private readonly long _size;

    private IntegerFlagUnit(string description, Func<string, long?> parse, long size) =>
        (Description, _parse, _size) = (description, parse, size);

    /// <summary>Completes "a whole number of" in error messages.</summary>
    public string Description { get; }

    /// <summary>
    /// Converts a text such as "8GB" or "500ms" to a plain number in this unit. It rounds up, because 0 often selects a default.
    /// Any other text is returned as it is, so that the integer parser accepts or refuses it as Go would.
    /// </summary>
    public string ToPlain(string text) => text is [.., var last] && char.IsLetter(last) && _parse(text) is >= 0 and long amount
        ? Math.Ceiling((decimal)amount / _size).ToString(CultureInfo.InvariantCulture)
        : text;

    private static long? Ticks(string text) => Durations.TryParse(text, out TimeSpan value) ? value.Ticks : null;
}
