using System.Text.Json;
using Quorate.Server.Hosting;

namespace Quorate.Diagnostics.Logging;

/// <summary>When a log file is rotated, and which rotated files are kept (spec 06 §12.4).</summary>
/// <param name="MaxBytes">
/// The maximum size of a file, in bytes. Only a single write that is larger, or a failed rotation, can exceed it.
/// </param>
/// <param name="MaxDays">The number of days to keep a rotated file; 0 for no limit.</param>
/// <param name="MaxBackups">The number of rotated files to keep; 0 for no limit.</param>
/// <param name="LocalTime">Whether the names of rotated files contain the local time instead of UTC.</param>
/// <param name="Compress">Whether to compress rotated files with gzip.</param>
internal sealed record LogRotation(long MaxBytes, int MaxDays, int MaxBackups, bool LocalTime, bool Compress)
{
    private const int DefaultMegabytes = 100;
    private const int Megabyte = 1024 * 1024;

    /// <summary>
    /// Parses the value of --log-rotation-config-json. Throws an <see cref="OptionsException"/> with etcd's message if it is
    /// malformed.
    /// </summary>
    public static LogRotation Parse(string json)
    {
        try
        {
            using JsonDocument document = JsonDocument.Parse(json);
            JsonElement root = document.RootElement;
            int megabytes = Number(root, "maxsize");
            return new LogRotation(
                MaxBytes: (megabytes > 0 ? megabytes : DefaultMegabytes) * (long)Megabyte,
                MaxDays: Number(root, "maxage"),
                MaxBackups: Number(root, "maxbackups"),
                LocalTime: Boolean(root, "localtime"),
                Compress: Boolean(root, "compress"));
        }
        catch (JsonException error)
        {
            string reason = json.Length - error.BytePositionInLine <= 1 ? "unexpected end of JSON input" : error.Message;
            throw new OptionsException($"improperly formatted log rotation config: {reason}");
        }
    }

    private static int Number(JsonElement root, string name)
    {
        if (Value(root, name, "int") is not { } value)
        {
            return 0;
        }

        return value.TryGetInt32(out int number) ? number : throw WrongType(name, value, "int");
    }

    private static bool Boolean(JsonElement root, string name) => Value(root, name, "bool")?.GetBoolean() ?? false;

    /// <summary>
    /// Returns a property of the root object; null if it is missing or JSON null. Throws if it does not have the given Go type,
    /// "int" or "bool".
    /// </summary>
    private static JsonElement? Value(JsonElement root, string name, string type)
    {
        if (root.ValueKind != JsonValueKind.Object)
        {
            throw WrongType("", root, "embed.logRotationConfig");
        }

        if (!root.TryGetProperty(name, out JsonElement value) || value.ValueKind == JsonValueKind.Null)
        {
            return null;
        }

        bool fits = type == "int"
            ? value.ValueKind == JsonValueKind.Number
            : value.ValueKind is JsonValueKind.True or JsonValueKind.False;
        return fits ? value : throw WrongType(name, value, type);
    }

    private static OptionsException WrongType(string name, JsonElement value, string type) => new(
        $"invalid log rotation config: json: cannot unmarshal {value.ValueKind.ToString().ToLowerInvariant()} "
            + $"into Go struct field logRotationConfig.Logger.{name} of type {type}");
}
