using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Quorate.Client;
using Quorate.Protocol.Text;

namespace Quorate.Extensions.Configuration;

/// <summary>
/// Converts etcd's key-value pairs to settings. A JSON object or array becomes one setting for each value in it.
/// </summary>
internal sealed partial class SettingsParser(ILogger logger)
{
    private static readonly JsonDocumentOptions s_json = new()
    {
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip
    };

    private readonly ILogger _logger = logger;
    private readonly Dictionary<EtcdBytes, Parsed> _parsed = [];
    private CacheView? _last;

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
            if ((!isWhole && name is not ("" or ['/' or ':', ..])) || before?.Text == text)
            {
                continue;
            }

            removed.AddRange(before?.EntriesOf(key) ?? []);
            _parsed.Remove(key);
            if (text is not null)
            {
                string[] sections = name.Split(['/', ':'], StringSplitOptions.RemoveEmptyEntries);
                _parsed[key] = Parse(key, text, string.Join(ConfigurationPath.KeyDelimiter, sections), before);
                added.AddRange(_parsed[key].EntriesOf(key));
            }
        }

        _last = view;
        return (removed, added);
    }

    private Parsed Parse(EtcdBytes key, string text, string name, Parsed? before)
    {
        string trimmed = text.Trim();
        if (trimmed is ['{' or '[', ..] or [.., '}' or ']'] || (before is { IsJson: true } && JsonRemains().IsMatch(trimmed)))
        {
            try
            {
                using var json = JsonDocument.Parse(trimmed, s_json);
                var parsed = new Parsed(text, IsJson: true, new(StringComparer.OrdinalIgnoreCase));
                Add(parsed.Settings, name, json.RootElement);
                return parsed;
            }
            catch (Exception error) when (error is JsonException or InvalidOperationException)
            {
                if (before is { IsJson: true })
                {
                    LogMalformed(key.ToString(), "its last valid settings stay", LineOf(error));
                    return before with { Text = text };
                }

                // Log an error only if the value really looks like JSON. Other values, such as templates and IPv6 addresses, have
                // brackets too.
                if (JsonStart().IsMatch(trimmed))
                {
                    LogMalformed(key.ToString(), "it is taken as text", LineOf(error));
                }
            }
        }

        return new Parsed(text, IsJson: false, name.Length > 0 ? new() { [name] = text } : []);
    }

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

    [GeneratedRegex("""^[\[{\s]*["']""")]
    private static partial Regex JsonStart();

    /// <summary>
    /// Matches what is typically left of a damaged JSON object: a quoted name followed by a colon, or an empty text.
    /// </summary>
    [GeneratedRegex("""^$|[^\\]["']\s*:""")]
    private static partial Regex JsonRemains();

    [LoggerMessage(1, LogLevel.Error, "The value of {Key} is malformed JSON, so {Outcome}; see its line {Line}")]
    private partial void LogMalformed(string key, string outcome, long line);

    /// <summary>
    /// The current value of a key, and the settings parsed from it. If a JSON value has become malformed, the settings are still
    /// those of the last valid value.
    /// </summary>
    private sealed record Parsed(string Text, bool IsJson, Dictionary<string, string?> Settings)
    {
        public IEnumerable<SettingsTable.Entry> EntriesOf(EtcdBytes key) =>
            Settings.Select(each => new SettingsTable.Entry(each.Key, key, each.Value));
    }
}
