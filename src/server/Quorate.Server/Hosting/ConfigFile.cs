using System.Globalization;
using YamlDotNet.Core;

namespace Quorate.Server.Hosting;

/// <summary>Reads a configuration file in YAML, which includes JSON (spec 06 §3).</summary>
internal static class ConfigFile
{
    private const string NotRead = "a key of the configuration file is not read";

    /// <summary>Maps keys within sections to the names of their flags.</summary>
    private static readonly Dictionary<string, string> s_nested = new()
    {
        ["client-transport-security.cert-file"] = "cert-file",
        ["client-transport-security.key-file"] = "key-file",
        ["client-transport-security.client-cert-file"] = "client-cert-file",
        ["client-transport-security.client-key-file"] = "client-key-file",
        ["client-transport-security.client-cert-auth"] = "client-cert-auth",
        ["client-transport-security.trusted-ca-file"] = "trusted-ca-file",
        ["client-transport-security.auto-tls"] = "auto-tls",
        ["client-transport-security.allowed-cn"] = "client-cert-allowed-cn",
        ["client-transport-security.allowed-hostname"] = "client-cert-allowed-hostname",
        ["peer-transport-security.cert-file"] = "peer-cert-file",
        ["peer-transport-security.key-file"] = "peer-key-file",
        ["peer-transport-security.client-cert-file"] = "peer-client-cert-file",
        ["peer-transport-security.client-key-file"] = "peer-client-key-file",
        ["peer-transport-security.client-cert-auth"] = "peer-client-cert-auth",
        ["peer-transport-security.trusted-ca-file"] = "peer-trusted-ca-file",
        ["peer-transport-security.auto-tls"] = "peer-auto-tls",
        ["peer-transport-security.allowed-cn"] = "peer-cert-allowed-cn",
        ["peer-transport-security.allowed-hostname"] = "peer-cert-allowed-hostname",
        ["peer-transport-security.skip-client-san-verification"] = "peer-skip-client-san-verification",
        ["socket-options.reuse-port"] = "socket-reuse-port",
        ["socket-options.reuse-address"] = "socket-reuse-address",
        ["discovery-config.token"] = "discovery-token",
        ["discovery-config.client.endpoints"] = "discovery-endpoints",
        ["discovery-config.client.dial-timeout"] = "discovery-dial-timeout",
        ["discovery-config.client.request-timeout"] = "discovery-request-timeout",
        ["discovery-config.client.keepalive-time"] = "discovery-keepalive-time",
        ["discovery-config.client.keepalive-timeout"] = "discovery-keepalive-timeout",
        ["discovery-config.client.secure.cert"] = "discovery-cert",
        ["discovery-config.client.secure.key"] = "discovery-key",
        ["discovery-config.client.secure.cacert"] = "discovery-cacert",
        ["discovery-config.client.secure.insecure-transport"] = "discovery-insecure-transport",
        ["discovery-config.client.secure.insecure-skip-tls-verify"] = "discovery-insecure-skip-tls-verify",
        ["discovery-config.client.auth.username"] = "discovery-user",
        ["discovery-config.client.auth.password"] = "discovery-password",
    };

    private static readonly HashSet<string> s_sections =
        [.. s_nested.Keys.SelectMany(key => key.Select((letter, index) => letter == '.' ? key[..index] : "")).Where(section =>
            section.Length > 0)];

    private static readonly HashSet<string> s_withoutKey =
        ["client-crl-file", "peer-crl-file", "raft-read-timeout", "raft-write-timeout", "discovery-fallback", "config-file",
            "version"];

    /// <summary>
    /// Returns the key of a flag in a file, with dots between sections and keys; null if it cannot be set there.
    /// </summary>
    public static string? KeyOf(string flag) => s_nested.FirstOrDefault(pair => pair.Value == flag).Key
        ?? (s_withoutKey.Contains(flag) ? null : flag);

    /// <summary>Reads the settings of a file, with a note for each key that has no effect.</summary>
    /// <exception cref="OptionsException">The file cannot be read. The message names the line and the key.</exception>
    public static EtcdOptions Read(string path)
    {
        string text;
        try
        {
            text = File.ReadAllText(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new OptionsException(Directory.Exists(path) ? $"read {path}: is a directory"
                : $"open {path}: {(error is UnauthorizedAccessException ? "permission denied" : "no such file or directory")}");
        }

        var reading = new Reading(path);
        try
        {
            switch (YamlFile.Read(text, reading.WarnOfLaterDocument))
            {
                case YamlValue.Mapping { Entries.Count: > 0 } top:
                    reading.ReadSection(top, "");
                    reading.Complete();
                    break;
                case YamlValue.Mapping or YamlValue.Scalar { IsNull: true }:
                    reading.Notes.Add(("warn", "the configuration file has no settings: all have their defaults",
                        [("path", path)]));
                    break;
                case var other:
                    throw reading.Fault(other.Line, "the file must have lines such as \"name: m1\"");
            }
        }
        catch (YamlException error)
        {
            // The parser reports a position after the line that it could not read.
            int tab = Array.FindIndex(text.Split('\n'), line => line.TrimStart(' ').StartsWith('\t') && line.Trim().Length > 0);
            throw tab >= 0 ? reading.Fault(tab + 1, "the line begins with a tab, where YAML must have blanks")
                : reading.Fault((int)Math.Max(error.Start.Line, error.End.Line), $"this is no YAML: {error.Message}");
        }

        return new EtcdOptions(reading.Values) { Notes = reading.Notes, Places = reading.Places };
    }

    private static FlagDefinition? FlagOf(string key) =>
        s_nested.TryGetValue(key, out string? nested) ? ServerFlags.ByName[nested]
        : s_withoutKey.Contains(key) || s_nested.ContainsValue(key) ? null
        : ServerFlags.ByName.GetValueOrDefault(key);

    /// <summary>Suggests a valid key for an unknown one; null if there is no similar key.</summary>
    private static string? Suggest(string key)
    {
        string name = key[(key.LastIndexOf('.') + 1)..].Replace('_', '-').TrimStart('-'),
            section = key[..(key.LastIndexOf('.') + 1)];
        string[] candidates = [section + name, name, .. s_nested.Where(pair => pair.Value == name).Select(pair => pair.Key),
            .. s_nested.Keys.Where(nested => nested.EndsWith($".{name}", StringComparison.Ordinal))];
        return candidates.FirstOrDefault(candidate => candidate != key && FlagOf(candidate) is not null);
    }

    /// <summary>The state while a file is read.</summary>
    private sealed class Reading(string path)
    {
        private readonly Dictionary<string, int> _lines = [];
        private readonly List<(OldFlags Flag, string Value)> _renamed = [];

        public Dictionary<string, string> Values { get; } = [];

        public List<(string Level, string Message, (string Key, object? Value)[] Fields)> Notes { get; } = [];

        public Dictionary<string, string> Places { get; } = [];

        public void WarnOfLaterDocument(YamlValue document)
        {
            const string Hint = "only the first YAML document is read: remove the --- line above";
            if (document is YamlValue.Mapping mapping)
            {
                foreach ((string key, _, int line) in mapping.Entries)
                {
                    Notes.Add(("warn", NotRead, [("path", path), ("line", line), ("key", key), ("hint", Hint)]));
                }
            }
            else if (document is not YamlValue.Scalar { IsNull: true })
            {
                Notes.Add(("warn", NotRead, [("path", path), ("line", document.Line), ("hint", Hint)]));
            }
        }

        public void Complete() => OldFlags.Apply(_renamed, Values);

        public OptionsException Fault(int line, string text) => new($"{path} line {line}: {text}");

        public void ReadSection(YamlValue.Mapping mapping, string prefix)
        {
            foreach ((string name, YamlValue value, int line) in mapping.Entries)
            {
                string key = prefix + name.ToLowerInvariant();
                if (s_sections.Contains(key))
                {
                    if (value is YamlValue.Mapping section)
                    {
                        ReadSection(section, key + ".");
                    }
                    else if (value is not YamlValue.Scalar { IsNull: true })
                    {
                        throw Fault(line, $"{key} must have settings of its own, each in a further line behind more blanks");
                    }
                }
                else if (OldFlags.Find(key) is { } old && old.Accepts((value as YamlValue.Scalar)?.Text ?? ""))
                {
                    string text = "";
                    if (old.Flag is { } renamed && value is not YamlValue.Scalar { IsNull: true })
                    {
                        text = TextOf(renamed, key, value, line);
                        _renamed.Add((old, text));
                        Places[renamed.Name] = $"{path} line {line}: {key}";
                    }

                    Notes.Add(("warn", old.Warning(text), [("path", path), ("line", line)]));
                }
                else if (FlagOf(key) is not { } flag)
                {
                    WarnOfUnusedKey(key, line);
                }
                else if (value is not YamlValue.Scalar { IsNull: true })
                {
                    // An empty value keeps the default.
                    if (_lines.TryGetValue(key, out int before) && before != line)
                    {
                        Notes.Add(("warn", "a key stands in the configuration file twice; the last one counts",
                            [("path", path), ("line", line), ("key", key), ("first-line", before)]));
                    }

                    _lines[key] = line;
                    Set(flag, key, value, line);
                }
            }
        }

        /// <summary>
        /// Adds a warning for a key that has no effect. If it should have protected the server, that may leave it open.
        /// </summary>
        private void WarnOfUnusedKey(string key, int line)
        {
            string? hint = s_withoutKey.Contains(key) ? $"only the command line can set it, as --{key}"
                : Suggest(key) is { } other ? $"write it as {string.Join(": ", other.Split('.'))}" : null;
            (string, object?)[] fields = [("path", path), ("line", line), ("key", key)];
            Notes.Add(("warn", NotRead, hint is null ? fields : [.. fields, ("hint", hint)]));
        }

        private void Set(FlagDefinition flag, string key, YamlValue value, int line)
        {
            string text = TextOf(flag, key, value, line);
            if (text.Length == 0 && flag.Kind == FlagKind.Urls)
            {
                return;
            }

            text = (flag.Name, text) switch
            {
                ("initial-cluster-state", _) => text.Length == 0 ? "new" : text.ToLowerInvariant(),
                ("self-signed-cert-validity", "0") => "1",
                ("cors" or "host-whitelist", "") => "*",
                _ => text,
            };
            Places[flag.Name] = $"{path} line {line}: {key}";
            if (flag.Fault(text) is { } fault)
            {
                throw flag.Name switch
                {
                    "initial-cluster-state" => Fault(line, $"unexpected clusterState \"{text}\": {key} must be new or existing"),
                    "feature-gates" => Fault(line, fault),

                    // etcd reports this key under the name of the other one.
                    _ => new FileUrlException(flag.Name == "advertise-client-urls" ? "advertise-peer-urls" : flag.Name,
                        $"{fault} ({Places[flag.Name]})"),
                };
            }

            Values[flag.Name] = text;
        }

        /// <summary>Converts a value to the text that its flag expects, from every form with an unambiguous meaning.</summary>
        private string TextOf(FlagDefinition flag, string key, YamlValue value, int line)
        {
            if (value is YamlValue.Sequence several && (flag.Kind is FlagKind.List or FlagKind.Urls
                || flag.Name is "initial-cluster" or "cors"))
            {
                value = several.Items.All(item => item is YamlValue.Scalar)
                    ? new YamlValue.Scalar(string.Join(',', several.Items.Select(item => ((YamlValue.Scalar)item).Text)),
                    IsPlain: false)
                    : throw Fault(line, $"{key} must be a list of texts");
            }

            if (value is not YamlValue.Scalar scalar)
            {
                throw Fault(line, $"{key} must be one value, not {(value is YamlValue.Sequence ? "a list" : "a section with keys")}");
            }

            switch (flag.Kind)
            {
                case FlagKind.Boolean:
                    return scalar.Truth is { } truth ? truth ? "true" : "false"
                        : FlagDefinition.TryBoolean(scalar.Text, out bool typed) ? typed ? "true" : "false"
                        : throw Fault(line, $"{key} must be true or false, not \"{scalar.Text}\"");
                case FlagKind.Integer or FlagKind.Unsigned or FlagKind.Duration:
                    return NumberOf(scalar) is { } number && (number >= 0 || flag.Kind != FlagKind.Unsigned)
                        && decimal.IsInteger(number)
                        && number <= (flag.Kind == FlagKind.Unsigned ? ulong.MaxValue : long.MaxValue)
                        ? number.ToString("0", CultureInfo.InvariantCulture) + (flag.Kind == FlagKind.Duration ? "ns" : "")
                        : throw Fault(line, $"{key} must be {Expected(flag, scalar.Text)}, not \"{scalar.Text}\"");
                default:
                    return scalar.Text;
            }
        }

        private static string Expected(FlagDefinition flag, string given) => flag.Kind != FlagKind.Duration
            ? $"a whole number{(flag.Name is "heartbeat-interval" or "election-timeout" ? " of milliseconds" : flag.Name.EndsWith("-bytes", StringComparison.Ordinal) ? " of bytes" : "")}"
            : Protocol.Durations.TryParse(given, out TimeSpan time)
            ? $"in nanoseconds: {time.Ticks * TimeSpan.NanosecondsPerTick}"
            : "a whole number of nanoseconds";

        private static decimal? NumberOf(YamlValue.Scalar scalar) => scalar.Text.Length == 0 ? null
            : FlagDefinition.TryInteger(scalar.Text, out Int128 integer)
                ? (decimal)Int128.Clamp(integer, (Int128)decimal.MinValue, (Int128)decimal.MaxValue)
            : decimal.TryParse(scalar.Text, NumberStyles.Float, CultureInfo.InvariantCulture, out decimal number) ? number
            : null;
    }
}
