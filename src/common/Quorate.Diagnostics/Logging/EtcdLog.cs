using System.Buffers;
using System.Collections;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Quorate.Diagnostics.Text;
using Quorate.Protocol.Text;
using Quorate.Server.Hosting;

namespace Quorate.Diagnostics.Logging;

/// <summary>Writes log lines in etcd's formats, JSON or console. Thread-safe.</summary>
internal sealed class EtcdLog : IDisposable
{
    private const string Caller = "quorate/server";

    private static readonly JsonWriterOptions s_json = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly Lock _lock = new();
    private readonly IReadOnlyList<ILogOutput> _outputs;
    private readonly LogLevel _lowest;
    private readonly bool _isConsole;
    private readonly TimeProvider _time;
    private readonly Action<LogLevel, string, IReadOnlyList<(string Key, object? Value)>>? _write;
    private volatile bool _isClosed;

    /// <param name="outputs">Each is stderr, stdout, default, /dev/null, systemd/journal, or the path of a file.</param>
    public EtcdLog(LogLevel lowest, IEnumerable<string> outputs, bool isConsole, TimeProvider time)
        : this(lowest, [.. outputs.Select(output => Open(output, rotation: null, time))], isConsole, time)
    {
    }

    internal EtcdLog(LogLevel lowest, IReadOnlyList<ILogOutput> outputs, bool isConsole, TimeProvider time)
    {
        _lowest = lowest;
        _outputs = outputs;
        _isConsole = isConsole;
        _time = time;
    }

    /// <summary>Creates a log that passes its lines to the program that embeds the member.</summary>
    /// <param name="write">Receives the level, message and fields of each line.</param>
    public EtcdLog(LogLevel lowest, Action<LogLevel, string, IReadOnlyList<(string Key, object? Value)>> write)
        : this(lowest, (IReadOnlyList<ILogOutput>)[], isConsole: false, TimeProvider.System) => _write = write;

    /// <summary>The value of --log-outputs for the systemd journal.</summary>
    public const string Journal = "systemd/journal";

    /// <summary>
    /// How long the slowest output has been blocked on the line that it is writing; zero if none is being written. Only outputs
    /// with a queue measure this.
    /// </summary>
    public TimeSpan LineDuration => _outputs.Select(output => output.LineDuration).DefaultIfEmpty().Max();

    /// <summary>A JSON log on standard error, for code that has no configured log, as before the settings are known.</summary>
    public static EtcdLog Default { get; } = new(LogLevel.Info, ["default"], isConsole: false, TimeProvider.System);

    /// <summary>Whether a value of --log-outputs is the path of a file.</summary>
    public static bool IsFile(string output) => output is not ("default" or "stderr" or "stdout" or Journal or "/dev/null");

    public bool IsEnabled(LogLevel level) => level >= _lowest;

    /// <summary>Writes a line with the name of its level and ordered fields. An unknown level counts as info.</summary>
    public void Write(string level, string message, IReadOnlyList<(string Key, object? Value)> fields) =>
        Write(Enum.TryParse(level, ignoreCase: true, out LogLevel parsed) ? parsed : LogLevel.Info, message, fields);

    public void Info(string message, params (string Key, object? Value)[] fields) => Write(LogLevel.Info, message, fields);

    public void Warn(string message, params (string Key, object? Value)[] fields) => Write(LogLevel.Warn, message, fields);

    public void Error(string message, params (string Key, object? Value)[] fields) => Write(LogLevel.Error, message, fields);

    public void Fatal(string message, params (string Key, object? Value)[] fields) => Write(LogLevel.Fatal, message, fields);

    public void Write(LogLevel level, string message, IReadOnlyList<(string Key, object? Value)> fields)
    {
        if (level < _lowest)
        {
            return;
        }

        if (_write is not null)
        {
            _write(level, message, fields);
            return;
        }

        byte[] line = _isConsole ? ConsoleLine(level, message, fields) : JsonLine(level, message, fields);
        lock (_lock)
        {
            foreach (ILogOutput output in _outputs)
            {
                output.Write(level, line);
            }
        }
    }

    public void Dispose()
    {
        _isClosed = true;
        foreach (ILogOutput output in _outputs)
        {
            output.Dispose();
        }
    }

    /// <summary>
    /// Waits briefly for the queued lines to be written before the process ends; queues accept no lines afterwards. Returns false
    /// if the last line may be lost, because the log was disposed or a queue did not empty in time.
    /// </summary>
    internal bool TryDrain() => !_isClosed && _outputs.All(output => output.TryDrain());

    internal static ILogOutput Open(string output, LogRotation? rotation, TimeProvider time)
    {
        switch (output)
        {
            case "default" or "stderr":
                return new StreamOutput(Console.OpenStandardError(), StandardStreamLocks.Error);
            case "stdout":
                return new StreamOutput(Console.OpenStandardOutput(), StandardStreamLocks.Output);
            case Journal:
                return new JournalOutput();
        }

        const string FileScheme = "file://";
        string path = output.StartsWith(FileScheme, StringComparison.Ordinal) ? output[FileScheme.Length..] : output;
        try
        {
            return rotation is null
                ? new FileOutput(path)
                : new RotatingFileOutput(path, rotation, time);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            string reason = error switch
            {
                FileNotFoundException or DirectoryNotFoundException => "no such file or directory",
                UnauthorizedAccessException => Directory.Exists(path) ? "is a directory" : "permission denied",
                _ => error.Message,
            };
            throw new OptionsException($"open sink \"{output}\": open {path}: {reason}");
        }
    }

    private byte[] JsonLine(LogLevel level, string message, IReadOnlyList<(string Key, object? Value)> fields)
    {
        var buffer = new ArrayBufferWriter<byte>(256);
        using (var writer = new Utf8JsonWriter(buffer, s_json))
        {
            writer.WriteStartObject();
            writer.WriteString("level", NameOf(level));
            writer.WriteString("ts", Timestamp());
            if (LoggerOf(fields) is { } logger)
            {
                writer.WriteString("logger", logger);
            }

            writer.WriteString("caller", Caller);
            writer.WriteString("msg", message);
            WriteFields(writer, fields);
            writer.WriteEndObject();
        }

        buffer.GetSpan(1)[0] = (byte)'\n';
        buffer.Advance(1);
        return Encoding.UTF8.GetBytes(InvisibleCharEscaper.Lines(Encoding.UTF8.GetString(buffer.WrittenSpan)));
    }

    private byte[] ConsoleLine(LogLevel level, string message, IReadOnlyList<(string Key, object? Value)> fields)
    {
        var text = new StringBuilder();
        text.Append(Timestamp()).Append('\t').Append(NameOf(level)).Append('\t');
        string? logger = LoggerOf(fields);
        text.Append(logger).Append(logger is null ? "" : "\t").Append(Caller).Append('\t').Append(message);
        if (fields.Count > (logger is null ? 0 : 1))
        {
            var buffer = new ArrayBufferWriter<byte>();
            using (var writer = new Utf8JsonWriter(buffer, s_json))
            {
                writer.WriteStartObject();
                WriteFields(writer, fields);
                writer.WriteEndObject();
            }

            AppendSpaced(text.Append('\t'), Encoding.UTF8.GetString(buffer.WrittenSpan));
        }

        return Encoding.UTF8.GetBytes(InvisibleCharEscaper.Lines(text.Append('\n').ToString()));
    }

    /// <summary>Appends JSON with a space after each colon and comma outside strings.</summary>
    private static void AppendSpaced(StringBuilder text, string json)
    {
        bool isQuoted = false;
        for (int index = 0; index < json.Length; index++)
        {
            text.Append(json[index]);
            if (json[index] == '\\')
            {
                text.Append(json[++index]);
            }
            else if (json[index] == '"')
            {
                isQuoted = !isQuoted;
            }
            else if (!isQuoted && json[index] is ':' or ',')
            {
                text.Append(' ');
            }
        }
    }

    private string Timestamp() => Format(_time.GetLocalNow());

    /// <summary>Formats a time with its offset from UTC, or Z if there is none.</summary>
    private static string Format(DateTimeOffset time)
    {
        string text = time.ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff", CultureInfo.InvariantCulture);
        return text + (time.Offset == TimeSpan.Zero
            ? "Z"
            : time.ToString("zzz", CultureInfo.InvariantCulture).Replace(":", "", StringComparison.Ordinal));
    }

    /// <summary>Returns the value of the first field if its key is "logger"; otherwise null.</summary>
    private static string? LoggerOf(IReadOnlyList<(string Key, object? Value)> fields) =>
        fields.Count > 0 && fields[0].Key == "logger" ? (string?)fields[0].Value : null;

    private static string NameOf(LogLevel level) => level.ToString().ToLowerInvariant();

    private static void WriteFields(Utf8JsonWriter writer, IReadOnlyList<(string Key, object? Value)> fields)
    {
        foreach ((string key, object? value) in fields.Skip(LoggerOf(fields) is null ? 0 : 1))
        {
            writer.WritePropertyName(key);
            WriteValue(writer, value);
        }
    }

    private static void WriteValue(Utf8JsonWriter writer, object? value)
    {
        switch (value)
        {
            case null: writer.WriteNullValue(); break;
            case string text: writer.WriteStringValue(text); break;
            case bool truth: writer.WriteBooleanValue(truth); break;
            case int number: writer.WriteNumberValue(number); break;
            case long number: writer.WriteNumberValue(number); break;
            case ulong number: writer.WriteNumberValue(number); break;
            case double number: writer.WriteNumberValue(number); break;
            case TimeSpan duration: writer.WriteStringValue(GoDuration.Format(duration)); break;
            case DateTimeOffset time: writer.WriteStringValue(Format(time)); break;
            case IEnumerable items:
                writer.WriteStartArray();
                foreach (object? item in items)
                {
                    WriteValue(writer, item);
                }

                writer.WriteEndArray();
                break;
            default: writer.WriteStringValue(value.ToString()); break;
        }
    }
}
