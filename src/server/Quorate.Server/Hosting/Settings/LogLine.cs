using System.Collections;

namespace Quorate.Server.Hosting.Settings;

/// <summary>Presents a member's log line to .NET's loggers, with its fields as structured values.</summary>
internal sealed class LogLine(string message, IReadOnlyList<(string Key, object? Value)> fields)
    : IReadOnlyList<KeyValuePair<string, object?>>
{
    public int Count => fields.Count;

    public KeyValuePair<string, object?> this[int index] => new(fields[index].Key, Text(fields[index].Value));

    public IEnumerator<KeyValuePair<string, object?>> GetEnumerator() =>
        fields.Select(field => new KeyValuePair<string, object?>(field.Key, Text(field.Value))).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    public override string ToString() => fields.Count == 0 ? message
        : $"{message} ({string.Join(", ", fields.Select(field => $"{field.Key}: {Text(field.Value)}"))})";

    private static object? Text(object? value) =>
        value is IEnumerable<string> list ? string.Join(',', list) : value;
}
