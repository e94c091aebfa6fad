using System.Text.RegularExpressions;
using Quorate.Protocol.GoSyntax;

namespace Quorate.Client.Connections;

/// <summary>
/// Parses connection strings such as "http://a:2379,http://b:2379;user=app;password=secret". Values are quoted as in the
/// connection strings of ADO.NET.
/// </summary>
internal static partial class ConnectionString
{
    /// <summary>The settings of connection strings and of configuration sections.</summary>
    private static readonly Dictionary<string, Action<EtcdClientSettings, string>> s_settings =
        new(StringComparer.OrdinalIgnoreCase)
        {
            ["endpoints"] = (settings, value) => settings.Endpoints = Endpoints(value),
            ["discoveryDomain"] = (settings, value) => settings.DiscoveryDomain = value,
            ["discoveryService"] = (settings, value) => settings.DiscoveryService = value,
            ["user"] = (settings, value) => settings.User = value,
            ["password"] = (settings, value) => settings.Password = value,
            ["token"] = (settings, value) => settings.Token = value,
            ["namespace"] = (settings, value) => settings.Namespace = value,
            ["profile"] = (settings, value) => settings.Profile = value,
            ["authorityFile"] = (settings, value) => settings.AuthorityFile = value,
            ["certificateFile"] = (settings, value) => settings.CertificateFile = value,
            ["keyFile"] = (settings, value) => settings.KeyFile = value,
            ["serverName"] = (settings, value) => settings.ServerName = value,
            ["callTimeout"] = (settings, value) => settings.CallTimeout = Time(value),
            ["connectTimeout"] = (settings, value) => settings.ConnectTimeout = Time(value),
            ["addressRefresh"] = (settings, value) => settings.AddressRefresh = Time(value, mayBeZero: true),
            ["memberRefresh"] = (settings, value) => settings.MemberRefresh = Time(value, mayBeZero: true),
            ["followsMembers"] = (settings, value) => settings.FollowsMembers = Truth(value),
            ["memberCacheFile"] = (settings, value) => settings.MemberCacheFile = value,
            ["balancing"] = (settings, value) => settings.Balancing = Balance(value),
            ["waitsForMember"] = (settings, value) => settings.WaitsForMember = Truth(value),
            ["neverReadsBackwards"] = (settings, value) => settings.NeverReadsBackwards = Truth(value),
            ["keepAliveTime"] = (settings, value) => settings.KeepAliveTime = Time(value),
            ["keepAliveTimeout"] = (settings, value) => settings.KeepAliveTimeout = Time(value),
            ["keepsIdleConnectionsAlive"] = (settings, value) => settings.KeepsIdleConnectionsAlive = Truth(value),
            ["maxReceiveBytes"] = (settings, value) => settings.MaxReceiveBytes = Size(value),
            ["maxSendBytes"] = (settings, value) => settings.MaxSendBytes = Size(value),
        };

    /// <summary>The names that other libraries have for some settings.</summary>
    private static readonly Dictionary<string, string> s_aliases = new(StringComparer.OrdinalIgnoreCase)
    {
        ["host"] = "endpoints",
        ["endpoint"] = "endpoints",
        ["username"] = "user",
    };

    /// <summary>The names of all settings, without their aliases.</summary>
    public static IEnumerable<string> Names => s_settings.Keys;

    /// <summary>Matches the name of a setting with its equals sign. No endpoint begins like that.</summary>
    [GeneratedRegex(@"^[A-Za-z](?>[A-Za-z0-9_ -]*)\s*=")]
    private static partial Regex Name();

    /// <summary>Matches a value in quotation marks, within which that mark is doubled.</summary>
    [GeneratedRegex("""^(?:"(?>[^"]+|"")*"|'(?>[^']+|'')*')""")]
    private static partial Regex Quoted();

    /// <summary>Matches a setting that follows a comma or a space instead of a semicolon.</summary>
    [GeneratedRegex(@"[,\s][A-Za-z]+\s*=")]
    private static partial Regex StraySetting();

    /// <summary>Returns the main name of a setting, given any of its names in any case. Returns null if it is unknown.</summary>
    public static string? MainNameOf(string name) => s_aliases.GetValueOrDefault(name)
        ?? Names.FirstOrDefault(each => each.Equals(name, StringComparison.OrdinalIgnoreCase));

    /// <summary>Whether the text has several endpoints, settings or quotes, so that it is not just one endpoint.</summary>
    public static bool IsMore(string text) => text.AsSpan().ContainsAny(',', ';') || text is ['"' or '\'', ..]
        || StraySetting().IsMatch(text) || (text.Split('=', 2) is [var name, _] && IsKnown(name.Trim()));

    /// <exception cref="ArgumentException">
    /// A setting is unknown or malformed. The message has its name, but not its value, which may be secret.
    /// </exception>
    public static EtcdClientSettings Parse(string text)
    {
        // The quotes that a shell needs around the whole string arrive here from files of variables, and from Windows' "set".
        text = text.Trim();
        ReadOnlySpan<char> rest = Quoted().Match(text) is { Success: true } whole && whole.Length == text.Length
            ? Unquote(text) : text;
        var settings = new EtcdClientSettings();
        while (!(rest = rest.TrimStart()).IsEmpty)
        {
            if (rest[0] == ';')
            {
                rest = rest[1..];
                continue;
            }

            string name = ReadName(ref rest) ?? (settings.Endpoints is null ? "endpoints"
                : throw new ArgumentException("a setting of a connection string has the form name=value"));
            Set(settings, name, ReadValue(ref rest, name), "the connection string");
            EffectiveOptions.ThrowIfPasswordIsTorn(settings.Endpoints ?? [], rest);
        }

        return settings;
    }

    /// <summary>
    /// Parses and stores the value of one known setting. Configuration sections are parsed with this method too, so that a value
    /// means the same there as in a connection string.
    /// </summary>
    /// <param name="source">Where the setting is from, for the error.</param>
    /// <exception cref="ArgumentException">The value is malformed.</exception>
    public static void Set(EtcdClientSettings settings, string name, string value, string source)
    {
        try
        {
            s_settings[MainNameOf(name)!](settings, value);
        }
        catch (FormatException error)
        {
            throw new ArgumentException($"the setting \"{name}\" of {source} must be {error.Message}", error);
        }
    }

    private static bool IsKnown(string name) => MainNameOf(name) is not null;

    /// <summary>Refuses a setting among the endpoints, because errors and logs show those, and it may be the password.</summary>
    private static string[] Endpoints(string text) => StraySetting().IsMatch(text)
        ? throw new FormatException("followed by a semicolon before the next setting")
        : text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Takes a known name and its equals sign from the start of the text. Returns null if there is no name.</summary>
    private static string? ReadName(ref ReadOnlySpan<char> text)
    {
        if (Take(ref text, Name()) is not { } found)
        {
            return null;
        }

        string name = found[..^1].TrimEnd();
        if (IsKnown(name))
        {
            return name;
        }

        // In "http://app:1234;abc=x@host", what looks like a name is a part of the password.
        string fault = text.Contains('@')
            ? "an unknown setting, which is not shown because it may be part of a URL's password (write \";\" there as %3B)"
            : $"no setting \"{name}\"";
        throw new ArgumentException($"a connection string has {fault}; there are {string.Join(", ", Names)}");
    }

    /// <summary>Takes a value from the start of the text. A quotation mark is special only as its first character.</summary>
    private static string ReadValue(ref ReadOnlySpan<char> text, string name)
    {
        text = text.TrimStart();
        if (text is ['"' or '\'', ..])
        {
            return Take(ref text, Quoted()) is { } quoted && text.TrimStart() is [] or [';', ..] ? Unquote(quoted)
                : throw new ArgumentException($"the setting \"{name}\" of the connection string begins with a quotation mark, "
                    + "so it must end with that mark, and have it doubled in between");
        }

        ReadOnlySpan<char> value = text.IndexOf(';') is >= 0 and int end ? text[..end] : text;
        text = text[value.Length..];
        return value.TrimEnd().ToString();
    }

    private static string? Take(ref ReadOnlySpan<char> text, Regex start)
    {
        Regex.ValueMatchEnumerator matches = start.EnumerateMatches(text);
        if (!matches.MoveNext())
        {
            return null;
        }

        string taken = text[..matches.Current.Length].ToString();
        text = text[taken.Length..];
        return taken;
    }

    private static string Unquote(string value) =>
        value[1..^1].Replace(new string(value[0], 2), value[..1], StringComparison.Ordinal);

    private static bool Truth(string value) =>
        bool.TryParse(value, out bool truth) ? truth : throw new FormatException("true or false");

    private static int Size(string value) => SizeParser.Parse(value.Trim()) is > 0 and <= int.MaxValue and long bytes ? (int)bytes
        : throw new FormatException("a number of bytes above zero and below 2GiB, such as 4096, 500kB or 16MiB");

    private static Balancing Balance(string value) => Enum.TryParse(value, ignoreCase: true, out Balancing balancing)
        && Enum.IsDefined(balancing) ? balancing : throw new FormatException(string.Join(" or ", Enum.GetNames<Balancing>()));

    private static TimeSpan Time(string value, bool mayBeZero = false) =>
        Durations.TryParseSetting(value.Trim(), out TimeSpan time)
        && (time > TimeSpan.Zero || time == Timeout.InfiniteTimeSpan || (mayBeZero && time == TimeSpan.Zero)) ? time
        : throw new FormatException("a time longer than zero, such as 1500ms, 2s, 1m30s or 00:00:02");
}
