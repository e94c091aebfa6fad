using Quorate.Protocol.GoSyntax;

namespace Quorate.Client.Connections;

/// <summary>Parses connection strings such as "http://a:2379,http://b:2379;user=app;password=secret".</summary>
internal static class ConnectionString
{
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
            ["balancing"] = (settings, value) => settings.Balancing = Balance(value),
            ["waitsForMember"] = (settings, value) => settings.WaitsForMember = Truth(value),
            ["neverReadsBackwards"] = (settings, value) => settings.NeverReadsBackwards = Truth(value),
            ["keepAliveTime"] = (settings, value) => settings.KeepAliveTime = Time(value),
            ["keepAliveTimeout"] = (settings, value) => settings.KeepAliveTimeout = Time(value),
            ["keepsIdleConnectionsAlive"] = (settings, value) => settings.KeepsIdleConnectionsAlive = Truth(value),
            ["maxReceiveBytes"] = (settings, value) => settings.MaxReceiveBytes = Size(value),
            ["maxSendBytes"] = (settings, value) => settings.MaxSendBytes = Size(value),
        };

    /// <summary>Returns true if the text has several endpoints or has settings, so that it is not just one endpoint.</summary>
    public static bool IsMore(string text) =>
        text.AsSpan().ContainsAny(',', ';') || (text.Split('=', 2) is [var name, _] && s_settings.ContainsKey(name.Trim()));

    /// <exception cref="ArgumentException">
    /// A setting is unknown or malformed. The message has its name, but not its value, which may be secret.
    /// </exception>
    public static EtcdClientSettings Parse(string text)
    {
        var settings = new EtcdClientSettings();
        foreach (string part in Split(text))
        {
            int equals = part.IndexOf('=', StringComparison.Ordinal);
            string name = equals < 0 ? "" : part[..equals].Trim();
            if (part.Length == 0)
            {
                continue;
            }

            if (settings.Endpoints is null && (name.Length == 0 || !name.All(char.IsAsciiLetter)))
            {
                settings.Endpoints = Endpoints(part);
                continue;
            }

            if (!s_settings.ContainsKey(name))
            {
                throw new ArgumentException(name.Length == 0 ? "a setting of a connection string has the form name=value"
                    : $"a connection string has no setting \"{name}\"; there are {string.Join(", ", s_settings.Keys)}");
            }

            Set(settings, name, Unquote(part[(equals + 1)..].Trim()), "the connection string");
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
            s_settings[name](settings, value);
        }
        catch (FormatException error)
        {
            throw new ArgumentException($"the setting \"{name}\" of {source} must be {error.Message}", error);
        }
    }

    private static string[] Endpoints(string text) => text.Split(',',
        StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Splits the text at semicolons, except at those in double quotes.</summary>
    private static IEnumerable<string> Split(string text)
    {
        int start = 0;
        bool isQuoted = false;
        for (int index = 0; index <= text.Length; index++)
        {
            if (index == text.Length || (text[index] == ';' && !isQuoted))
            {
                yield return text[start..index].Trim();
                start = index + 1;
            }
            else if (text[index] == '"')
            {
                isQuoted = !isQuoted;
            }
        }
    }

    private static string Unquote(string value) => value.Length >= 2 && value[0] == '"' && value[^1] == '"'
        ? value[1..^1].Replace("\"\"", "\"", StringComparison.Ordinal) : value;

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
