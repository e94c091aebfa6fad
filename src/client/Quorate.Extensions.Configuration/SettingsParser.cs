using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Quorate.Client;
using Quorate.Protocol.Text;

namespace Quorate.Extensions.Configuration;

/// <summary>
/// Converts etcd's key-value pairs to settings. A JSON object or array becomes one setting for each value in it. If it is
/// malformed, its key keeps the settings of its last valid value, or has none.
/// </summary>
internal sealed partial class SettingsParser(ILogger logger)
{
    /// <summary>The pattern for the white space and the comments that may stand between the parts of JSON.</summary>
    private const string Gap = @"(?>(?:\s+|//[^\n]*|/\*.*?\*/)*)";

    private static readonly JsonDocumentOptions s_json = new()
    {
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip
    };

    private readonly ILogger _logger = logger;
    private readonly Dictionary<EtcdBytes, Parsed> _parsed = [];
    private CacheView? _last;
    private volatile ImmutableSortedDictionary<string, long> _malformed =
        ImmutableSortedDictionary.Create<string, long>(StringComparer.Ordinal);

    /// <summary>The keys whose current values are malformed, each with the line of its fault. Any thread may read it.</summary>
    public IReadOnlyDictionary<string, long> Malformed => _malformed;

    /// <summary>The settings of an earlier run, which stand in for the malformed values of the first view.</summary>
    public Dictionary<string, string?>? Saved { get; set; }

    /// <summary>Returns the settings that have to be removed and added since the previous call.</summary>
    /// <param name="prefix">
    /// The prefix that all keys have. If it is not empty and does not end with "/" or ":", keys that continue its last name are
    /// skipped: "app" does not include "apples".
    /// </param>
    public (List<SettingsTable.Entry> Removed, List<SettingsTable.Entry> Added) ChangesTo(CacheView view, string prefix)
    {
        int prefixLength = System.Text.Encoding.UTF8.GetByteCount(prefix);
        bool isWhole = prefix is "" or [.., '/' or ':'];
        List<SettingsTable.Entry> removed = [], added = [];
        foreach ((EtcdBytes key, EtcdPair? pair) in view.ChangesSince(_last))
        {
            string name = System.Text.Encoding.UTF8.GetString(key.Memory.Span[prefixLength..]);
            Parsed? before = _parsed.GetValueOrDefault(key);
            string? text = pair is null ? null : FileText.Decode(pair.Value.Span);
            bool isSameKey = before?.CreateRevision == pair?.CreateRevision;
            if ((!isWhole && name is not ("" or ['/' or ':', ..])) || (isSameKey && before?.Text == text))
            {
                continue;
            }

            removed.AddRange(before?.EntriesOf(key) ?? []);
            _parsed.Remove(key);
            long? faultyLine = null;
            if (text is not null)
            {
                string path = string.Join(ConfigurationPath.KeyDelimiter,
                    name.Split(['/', ':'], StringSplitOptions.RemoveEmptyEntries));

                // If the key was deleted in between, its earlier value does not count, as on the hosts that saw the deletion.
                Parsed? earlier = isSameKey ? before : null;
                Parsed parsed = Parse(text, path, earlier, out faultyLine) ?? KeepLastValid(key, path, earlier, faultyLine);
                _parsed[key] = parsed with { Text = text, CreateRevision = pair!.CreateRevision };
                added.AddRange(parsed.EntriesOf(key));
            }

            _malformed = faultyLine is { } line ? _malformed.SetItem(key.ToString(), line) : _malformed.Remove(key.ToString());
        }

        (_last, Saved) = (view, null);
        return (removed, added);
    }

    /// <summary>Returns null if the value is malformed JSON, and then also the line of its fault.</summary>
    private static Parsed? Parse(string text, string name, Parsed? before, out long? faultyLine)
    {
        faultyLine = null;
        string trimmed = text.Trim();

        // Other values, such as templates and IPv6 addresses, have brackets too. They are text, unless they replace JSON.
        bool hasBrackets = trimmed is ['{' or '[', ..] or [.., '}' or ']'];
        bool mustBeJson = JsonStart().IsMatch(trimmed) || UnquotedName().IsMatch(trimmed)
            || (before is { IsJson: true } && (hasBrackets || JsonRemains().IsMatch(trimmed)));
        if (hasBrackets || mustBeJson)
        {
            try
            {
                using var json = JsonDocument.Parse(trimmed, s_json);
                var parsed = new Parsed(IsJson: true, new(StringComparer.OrdinalIgnoreCase));
                Add(parsed.Settings, name, json.RootElement);
                return parsed;
            }
            catch (Exception error) when (error is JsonException or InvalidOperationException)
            {
                if (mustBeJson)
                {
                    faultyLine = LineOf(error);
                    return null;
                }
            }
        }

        return new Parsed(IsJson: false, name.Length > 0 ? new() { [name] = text } : []);
    }

    private Parsed KeepLastValid(EtcdBytes key, string name, Parsed? before, long? faultyLine)
    {
        Parsed kept = before ?? new Parsed(IsJson: false, (Saved ?? []).Where(each => IsIn(name, each.Key)).ToDictionary());
        LogMalformed(key.ToString(), kept.Settings.Count > 0 ? "its last valid settings stay" : "it is left out", faultyLine);
        return kept;
    }

    private static bool IsIn(string section, string name) =>
        $"{name}:".StartsWith(Join(section, ""), StringComparison.OrdinalIgnoreCase);

    private static void Add(Dictionary<string, string?> settings, string name, JsonElement value)
    {
        switch (value.ValueKind)
        {
            case JsonValueKind.Object:
                foreach (JsonProperty property in value.EnumerateObject())
                {
                    Add(settings, Join(name, property.Name), property.Value);
                }

                break;
            case JsonValueKind.Array when value.GetArrayLength() == 0 && name.Length > 0:
                // The binder makes an empty collection of this, as with .NET's own provider for JSON.
                settings[name] = "";
                break;
            case JsonValueKind.Array:
                int index = 0;
                foreach (JsonElement item in value.EnumerateArray())
                {
                    Add(settings, Join(name, index++.ToString(CultureInfo.InvariantCulture)), item);
                }

                break;
            default:
                settings[name] = value.ValueKind == JsonValueKind.Null ? null : value.ToString();
                break;
        }
    }

    private static string Join(string name, string rest) => name.Length == 0 ? rest : ConfigurationPath.Combine(name, rest);

    /// <summary>
    /// Returns the line at which parsing failed. Only this number is logged, because the parser's message can quote secrets.
    /// </summary>
    private static long LineOf(Exception error) => 1 + ((error as JsonException)?.LineNumber ?? 0);

    /// <summary>
    /// Matches a value that is meant as JSON. It begins with brackets and a quotation mark, or it is an object that has kept the
    /// single quotes of a shell or lost its first brace.
    /// </summary>
    [GeneratedRegex($$"""^{{Gap}}(?:(?:[\[{]{{Gap}})+\\?["'“„]|'\{\s*"|"[^"{}]*"\s*:.*\}$)""", RegexOptions.Singleline)]
    private static partial Regex JsonStart();

    /// <summary>
    /// Matches an object whose names have lost their quotation marks, as in a Windows shell. A placeholder such as {Time:HH} or
    /// {Price: 0.00} has a name and a colon too, so one name must be followed by a JSON value that is no usual format.
    /// </summary>
    [GeneratedRegex("""^'?[\[\s]*\{(?:[^}(]*[,{])?\s*[A-Za-z][\w.-]*"?\s*:"""
        + """(?:\s*\["|(?:\s*(?:true|false|null|"[^"]*")|\s+[1-9][\d.]*)\s*[,}])""")]
    private static partial Regex UnquotedName();

    /// <summary>
    /// Matches what is typically left of a damaged JSON object: a quoted name followed by a colon, or an empty text.
    /// </summary>
    [GeneratedRegex("""^$|[^\\]["']\s*:""")]
    private static partial Regex JsonRemains();

    [LoggerMessage(1, LogLevel.Error, "The value of {Key} is malformed JSON, so {Outcome}; see its line {Line}")]
    private partial void LogMalformed(string key, string outcome, long? line);

    /// <summary>
    /// The current value of a key, and the settings parsed from it. If a JSON value has become malformed, the settings are still
    /// those of the last valid value.
    /// </summary>
    private sealed record Parsed(bool IsJson, Dictionary<string, string?> Settings)
    {
        public string Text { get; init; } = "";

        public long CreateRevision { get; init; }

        public IEnumerable<SettingsTable.Entry> EntriesOf(EtcdBytes key) =>
            Settings.Select(each => new SettingsTable.Entry(each.Key, key, each.Value));
    }
}
