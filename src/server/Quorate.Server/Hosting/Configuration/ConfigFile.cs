using System.Globalization;
using Quorate.Diagnostics.Settings;
using Quorate.Protocol.GoSyntax;
using Quorate.Protocol.Transport;
using Quorate.Server.Hosting.Flags;
using YamlDotNet.Core;

namespace Quorate.Server.Hosting.Configuration;

/// <summary>Reads a configuration file in YAML, which includes JSON (spec 06 §3).</summary>
internal sealed class ConfigFile
{
    private const string NotRead = "a key of the configuration file is not read";

    private static readonly ServerFlags s_flags = ServerFlags.Defaults;

    private readonly string _path;
    private readonly ConfiguredValues _result = new();
    private readonly Dictionary<string, int> _lines = [];
    private readonly List<(LegacyEtcdFlag Flag, string Value)> _renamed = [];
    private readonly List<YamlValue> _documents = [];

    /// <summary>
    /// The values that have set a flag, and the sections that were searched for other keys. A YAML alias repeats the same object.
    /// </summary>
    private readonly HashSet<YamlValue> _visited = new(ReferenceEqualityComparer.Instance);

    private ConfigFile(string path) => _path = path;

    /// <summary>Reads the settings of a file, with a note for each key that has no effect.</summary>
    /// <exception cref="OptionsException">
    /// The file cannot be read or is invalid. For invalid content, the message names the line or the setting.
    /// </exception>
    public static ConfiguredValues Read(string path) => new ConfigFile(path).Parse(ReadText(path));

    private static string ReadText(string path)
    {
        try
        {
            return File.ReadAllText(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            string reason = error is UnauthorizedAccessException ? "permission denied" : "no such file or directory";
            throw new OptionsException(Directory.Exists(path) ? $"read {path}: is a directory" : $"open {path}: {reason}");
        }
    }

    private ConfiguredValues Parse(string text)
    {
        try
        {
            switch (YamlFile.Read(text, WarnOfLaterDocument))
            {
                case YamlValue.Mapping { Entries.Count: > 0 } top:
                    _documents.Insert(0, top);
                    ReadSection(top, "");
                    LegacyEtcdFlag.Apply(_renamed, _result.Values);
                    break;
                case YamlValue.Mapping or YamlValue.Scalar { IsNull: true }:
                    _result.Warn("the configuration file has no settings: all have their defaults", ("path", _path));
                    break;
                case var other:
                    throw ErrorAt(other.Line, "the file must have lines such as \"name: m1\"");
            }
        }
        catch (YamlException error)
        {
            // The usual cause is a line that is indented with a tab. Look for one, because the parser reports a position after
            // the line that it could not read.
            int tab = Array.FindIndex(text.Split('\n'), line => line.TrimStart(' ').StartsWith('\t') && line.Trim().Length > 0);
            throw tab >= 0
                ? ErrorAt(tab + 1, "the line begins with a tab, but YAML requires spaces")
                : ErrorAt((int)Math.Max(error.Start.Line, error.End.Line), $"invalid YAML: {error.Message}");
        }

        var effective = new ServerFlags(_result.Values);
        _documents.ForEach(document => RefuseLostRestrictions(document, "", effective));
        return _result;
    }

    private OptionsException ErrorAt(int line, string text) => new($"{_path} line {line}: {text}");

    private void WarnOfLaterDocument(YamlValue document)
    {
        const string Hint = "only the first YAML document is read: remove the --- line above";
        _documents.Add(document);
        if (document is YamlValue.Mapping mapping)
        {
            foreach ((string key, _, int line) in mapping.Entries)
            {
                _result.Warn(NotRead, ("path", _path), ("line", line), ("key", key), ("hint", Hint));
            }
        }
        else if (document is not YamlValue.Scalar { IsNull: true })
        {
            _result.Warn(NotRead, ("path", _path), ("line", document.Line), ("hint", Hint));
        }
    }

    private void ReadSection(YamlValue.Mapping mapping, string prefix)
    {
        foreach ((string name, YamlValue value, int line) in mapping.Entries)
        {
            string key = prefix + name.ToLowerInvariant();
            if (ConfigFileKeys.IsSection(key))
            {
                if (value is YamlValue.Mapping section)
                {
                    ReadSection(section, key + ".");
                }
                else if (value is not YamlValue.Scalar { IsNull: true })
                {
                    throw ErrorAt(line, $"{key} must contain nested settings, each on its own indented line");
                }
            }
            else if (LegacyEtcdFlag.Find(key) is { } old && old.Accepts((value as YamlValue.Scalar)?.Text ?? ""))
            {
                SetOld(old, key, value, line);
            }
            else if (ConfigFileKeys.FlagOf(key) is not { } flag)
            {
                WarnOfUnusedKey(key, line);
            }
            else if (value is not YamlValue.Scalar { IsNull: true })
            {
                // A key without a value (YAML's null) does not get here, so its flag keeps the default.
                WarnIfRepeated(key, line);
                if (ReadValue(flag, key, value, line) is { } text)
                {
                    _result.Values[flag.Name] = text;
                }

                if (value is not YamlValue.Scalar { Text: "" })
                {
                    _visited.Add(value);
                }
            }
        }
    }

    /// <summary>
    /// Throws if a key that restricts access has no effect, because of its spelling, section or document, and no other key makes
    /// up for it. It only records a key that resembles external-ca-file more loosely.
    /// </summary>
    private void RefuseLostRestrictions(YamlValue section, string sections, ServerFlags effective)
    {
        if (section is not YamlValue.Mapping mapping || !_visited.Add(mapping))
        {
            return;
        }

        foreach ((string name, YamlValue value, int line) in mapping.Entries.Where(entry => !_visited.Contains(entry.Value)))
        {
            if (AccessRestriction.MeantBy(sections, name).FirstOrDefault(each => each.IsLost(LooseTextOf(value), effective))
                is { } lost)
            {
                throw ErrorAt(line, $"{name} would be ignored, although it restricts access; set {lost.Place} "
                    + "of the first YAML document, or remove it");
            }

            Flag<string> external = effective.Security.ExternalCaFile;
            if (external.Value.Length == 0 && LooseTextOf(value).Length > 0 && AccessRestriction.SuggestsExternalCas(name))
            {
                _result.Misspellings.Add($"{_path} line {line}: {name} is ignored; set "
                    + $"{AccessRestriction.All.Single(each => each.Flag.Name == external.Name).Place}, or remove it");
            }

            RefuseLostRestrictions(value, $"{sections}{name}.", effective);
        }
    }

    /// <summary>Like <see cref="TextOf"/>, but for a key that is not read, and so may have any value.</summary>
    private static string LooseTextOf(YamlValue value) => value switch
    {
        YamlValue.Scalar { IsNull: false } scalar => BooleanText(scalar) ?? scalar.Text,
        YamlValue.Sequence list => string.Join(',', list.Items.OfType<YamlValue.Scalar>().Select(item => item.Text)),
        YamlValue.Scalar or YamlValue.Mapping => "",
    };

    /// <summary>Warns of a key that has no effect, with a hint if a similar one exists.</summary>
    private void WarnOfUnusedKey(string key, int line)
    {
        (string, object?)[] fields = [("path", _path), ("line", line), ("key", key)];
        _result.Warn(NotRead, ConfigFileKeys.HintFor(key) is { } hint ? [.. fields, ("hint", hint)] : fields);
    }

    private void WarnIfRepeated(string key, int line)
    {
        if (_lines.TryGetValue(key, out int before) && before != line)
        {
            _result.Warn("a key appears twice in the configuration file; the last value is used",
                ("path", _path), ("line", line), ("key", key), ("first-line", before));
        }

        _lines[key] = line;
    }

    private void SetOld(LegacyEtcdFlag old, string key, YamlValue value, int line)
    {
        string text = "";
        if (old.Flag is { } renamed && value is not YamlValue.Scalar { IsNull: true }
            && ReadValue(renamed, key, value, line) is { } valid)
        {
            text = valid;
            _renamed.Add((old, text));
        }

        _result.Warn(old.Warning(text), ("path", _path), ("line", line));
    }

    /// <summary>Returns the checked text for a flag, and records its line. Returns null for an empty list of URLs.</summary>
    private string? ReadValue(FlagDefinition flag, string key, YamlValue value, int line)
    {
        string text = TextOf(flag, key, value, line);
        if (value is YamlValue.Sequence { Items.Count: 0 }
            || (text.Length == 0 && (flag.Kind is FlagKind.Urls or FlagKind.Endpoints || Is(flag, s_flags.Security.Cors))))
        {
            return null;
        }

        bool isClusterState = Is(flag, s_flags.Clustering.InitialClusterState);
        if (MeansDefault(flag, text))
        {
            text = flag.Default;
        }
        else if (isClusterState)
        {
            text = text.ToLowerInvariant();
        }

        _result.Places[flag.Name] = $"{_path} line {line}: {key}";
        if (flag.GetValidationError(text) is not { } error)
        {
            return text;
        }

        if (isClusterState)
        {
            throw ErrorAt(line, $"unexpected clusterState \"{UrlLogin.Hide(text)}\": {key} must be new or existing");
        }

        if (Is(flag, s_flags.Features.Gates))
        {
            throw ErrorAt(line, error);
        }

        // etcd reports the advertised client URLs under the name of the peer URLs.
        string reported = Is(flag, s_flags.Clustering.AdvertiseClientUrls) ? "advertise-peer-urls" : flag.Name;
        throw new FileUrlException(reported, $"{error} ({_result.Places[flag.Name]})");
    }

    /// <summary>
    /// Converts a YAML value to the text that its flag would have on the command line. For example, a list is joined with commas,
    /// and "yes" becomes "true". Throws if the value does not suit the flag's type.
    /// </summary>
    private string TextOf(FlagDefinition flag, string key, YamlValue value, int line)
    {
        bool takesList = flag.Kind is FlagKind.List or FlagKind.Urls or FlagKind.Endpoints
            || Is(flag, s_flags.Clustering.InitialCluster);
        if (value is YamlValue.Sequence list && takesList)
        {
            return list.Items.All(item => item is YamlValue.Scalar)
                ? string.Join(',', list.Items.Cast<YamlValue.Scalar>().Select(item => item.Text))
                : throw ErrorAt(line, $"{key} must be a list of strings");
        }

        if (value is not YamlValue.Scalar scalar)
        {
            string found = value is YamlValue.Sequence ? "a list" : "a section with keys";
            throw ErrorAt(line, $"{key} must be one value, not {found}");
        }

        string? text = flag.Kind switch
        {
            FlagKind.Boolean => BooleanText(scalar),
            FlagKind.Integer or FlagKind.Unsigned => NumberText(flag.Kind, flag.ToPlain(scalar.Text)),
            FlagKind.Duration => NumberText(flag.Kind, scalar.Text)
                ?? (Durations.TryParse(scalar.Text, out _) ? scalar.Text : null),
            _ => scalar.Text,
        };
        return text ?? throw ErrorAt(line, $"{key} must be {Expected(flag)}, not \"{UrlLogin.Hide(scalar.Text)}\"");
    }

    private static bool Is(FlagDefinition definition, params Flag[] flags) => flags.Any(flag => flag.Name == definition.Name);

    /// <summary>
    /// Whether etcd treats this text in a configuration file as if the key were missing, and so uses the default.
    /// </summary>
    private static bool MeansDefault(FlagDefinition flag, string text) => text switch
    {
        "" => Is(flag, s_flags.Clustering.InitialClusterState, s_flags.Security.HostWhitelist),
        "0" => Is(flag, s_flags.Security.SelfSignedCertValidity),
        _ => false,
    };

    /// <summary>Returns "true" or "false" for a boolean of YAML or Go; null for other values.</summary>
    private static string? BooleanText(YamlValue.Scalar scalar)
    {
        bool? truth = scalar.Truth ?? (GoValues.TryBoolean(scalar.Text, out bool parsed) ? parsed : null);
        return truth?.ToString().ToLowerInvariant();
    }

    /// <summary>
    /// Converts a YAML number to the text of a flag: decimal digits, followed by "ns" for a duration. Returns null if the text is
    /// not a whole number, or does not fit the flag's 64-bit type.
    /// </summary>
    private static string? NumberText(FlagKind kind, string text)
    {
        if (ParseNumber(text) is not { } number || !decimal.IsInteger(number))
        {
            return null;
        }

        bool fits = kind == FlagKind.Unsigned ? number is >= 0 and <= ulong.MaxValue
            : number is >= long.MinValue and <= long.MaxValue;
        string unit = kind == FlagKind.Duration ? "ns" : "";
        return fits ? number.ToString("0", CultureInfo.InvariantCulture) + unit : null;
    }

    private static decimal? ParseNumber(string text)
    {
        if (GoValues.TryInteger(text, out Int128 integer))
        {
            return (decimal)integer;
        }

        return decimal.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out decimal number) ? number : null;
    }

    /// <summary>Describes the values that a boolean or numeric flag accepts in a file.</summary>
    private static string Expected(FlagDefinition flag) => flag.Kind switch
    {
        FlagKind.Boolean => "true or false",
        FlagKind.Duration => "a duration such as 5s, or a whole number of nanoseconds",
        _ when flag.Unit is { } unit => $"a whole number of {unit.Description}",
        _ => "a whole number",
    };
}
