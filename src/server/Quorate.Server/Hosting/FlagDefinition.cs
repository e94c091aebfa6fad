using Quorate.Protocol;

namespace Quorate.Server.Hosting;

/// <summary>The definition of a command-line flag.</summary>
/// <param name="Group">The heading in the help text.</param>
/// <param name="Help">The description in the help text, in one sentence.</param>
internal sealed record FlagDefinition(string Name, FlagKind Kind, string Default, string Group, string Help)
{
    /// <summary>The name of the environment variable with the same effect.</summary>
    public string Variable => "ETCD_" + Name.ToUpperInvariant().Replace('-', '_');

    /// <summary>Returns why a value is invalid; null if it is valid.</summary>
    public string? Fault(string value) => Kind switch
    {
        FlagKind.Boolean => TryBoolean(value, out _) ? null : "parse error",
        FlagKind.Integer => !TryInteger(value, out Int128 number)
            ? "parse error" : number < long.MinValue || number > long.MaxValue ? OutOfRange : null,
        FlagKind.Unsigned => UnsignedFault(value),
        FlagKind.Duration => Durations.TryParse(value, out _) ? null : "parse error",
        FlagKind.Urls => value.Length == 0 ? null : UrlsFault(value),
        _ => Name switch
        {
            "cors" => value == "*" ? null : UrlsFault(value),
            "console" => value == "read-only" || TryBoolean(value, out _) ? null : "must be true, false or read-only",
            "initial-cluster-state" => value is "new" or "existing" ? null : "invalid value",
            "discovery-fallback" => value is "exit" or "proxy" ? null : "invalid value",
            "v2-deprecation" => value is "write-only" or "write-only-skip-check" or "write-only-drop-data" or "gone" or "not-yet"
                ? null : $"invalid value \"{value}\"",
            "feature-gates" => FeatureGates.Fault(value),
            "compat-version" => value is "3.4" or "3.5" or "3.6" or "3.7" ? null : "must be one of 3.4, 3.5, 3.6, 3.7",
            _ => null,
        },
    };

    private const string OutOfRange = "value out of range";

    /// <summary>Checks an unsigned number. --max-concurrent-streams has 32 bits and different error messages.</summary>
    private string? UnsignedFault(string value)
    {
        bool isNumber = TryInteger(value, out Int128 number)
            && value[0] is not ('-' or '+'), isShort = Name == "max-concurrent-streams";
        return isNumber && number <= (isShort ? uint.MaxValue : ulong.MaxValue) ? null
            : isShort ? $"strconv.ParseUint: parsing \"{value}\": {(isNumber ? OutOfRange : "invalid syntax")}"
            : isNumber ? OutOfRange : "parse error";
    }

    private static string? UrlsFault(string value) =>
        value.Split(',').Select(url => EtcdUrl.Fault(EtcdUrl.Normalize(url))).FirstOrDefault(fault => fault is not null);

    /// <inheritdoc cref="GoValues.TryBoolean"/>
    public static bool TryBoolean(string text, out bool value) => GoValues.TryBoolean(text, out value);

    /// <inheritdoc cref="GoValues.TryInteger"/>
    public static bool TryInteger(string text, out Int128 value) => GoValues.TryInteger(text, out value);
}
