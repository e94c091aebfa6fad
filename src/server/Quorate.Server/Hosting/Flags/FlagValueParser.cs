using Quorate.Protocol.GoSyntax;
using Quorate.Protocol.Transport;

namespace Quorate.Server.Hosting.Flags;

/// <summary>Checks and converts the texts of flags, with the error messages of Go's flag package (spec 06 §1.2).</summary>
internal static class FlagValueParser
{
    private const string ParseError = "parse error";
    private const string OutOfRange = "value out of range";

    /// <summary>Returns why a text is not a value of this kind; null if it is one.</summary>
    public static string? GetValidationError(FlagKind kind, string text) => kind switch
    {
        FlagKind.Boolean when !GoValues.TryBoolean(text, out _) => ParseError,
        FlagKind.Integer => GetInt64Error(text),
        FlagKind.Unsigned => GetUnsignedError(text, ulong.MaxValue, ParseError),
        FlagKind.Duration when !Durations.TryParse(text, out _) => ParseError,
        FlagKind.Urls when text.Length > 0 => GetUrlsError(text),
        FlagKind.Endpoints when UrlLogin.MayBeIn(text) => UrlLogin.Refusal,
        FlagKind.Endpoints when text.Length > 0 =>
            text.Split(',').Select(ClientEndpoint.GetValidationError).FirstOrDefault(error => error is not null),
        _ => null,
    };

    /// <summary>
    /// Returns why a text is not an unsigned 32-bit number; null if it is one. etcd words these errors differently from those of
    /// its other numeric flags.
    /// </summary>
    public static string? GetUInt32Error(string text) => GetUnsignedError(text, uint.MaxValue, "invalid syntax") is { } reason
        ? $"strconv.ParseUint: parsing \"{text}\": {reason}"
        : null;

    public static string? GetUrlsError(string text) => text.Split(',')
        .Select(url => EtcdUrl.GetValidationError(EtcdUrl.Normalize(url)))
        .FirstOrDefault(error => error is not null);

    public static bool ToBoolean(string text) => GoValues.TryBoolean(text, out bool value) && value;

    /// <summary>Converts a number. An unsigned one that is too large becomes <see cref="long.MaxValue"/>.</summary>
    public static long ToInteger(string text) =>
        GoValues.TryInteger(text, out Int128 value) ? (long)Int128.Min(value, long.MaxValue) : 0;

    public static TimeSpan ToDuration(string text) => Durations.TryParse(text, out TimeSpan value) ? value : default;

    /// <summary>Converts a list of URLs. An empty text stands for the default.</summary>
    public static IReadOnlyList<EtcdUrl> ToUrls(string text, string defaultValue) =>
        EtcdUrl.ParseList(text.Length > 0 ? text : defaultValue);

    /// <summary>Splits a text at commas, trims the items, removes duplicates and empty ones, and sorts the rest.</summary>
    public static IReadOnlyList<string> ToList(string text) =>
        [.. text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).Distinct()
            .Order(StringComparer.Ordinal)];

    private static string? GetInt64Error(string text)
    {
        if (!GoValues.TryInteger(text, out Int128 number))
        {
            return ParseError;
        }

        return number < long.MinValue || number > long.MaxValue ? OutOfRange : null;
    }

    private static string? GetUnsignedError(string text, ulong max, string syntaxError)
    {
        if (!GoValues.TryInteger(text, out Int128 number) || text[0] is '-' or '+')
        {
            return syntaxError;
        }

        return number > max ? OutOfRange : null;
    }
}
