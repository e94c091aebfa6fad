using System.Buffers;
using System.Text.Json;
using System.Text.Unicode;
using Action = Quorate.Protocol.Observing.KeyAccess.Types.Action;

namespace Quorate.Server.Api.Recording;

/// <summary>Collects lines of the audit log. They are printable ASCII, whatever keys and names they have.</summary>
internal sealed class AuditLines : IDisposable
{
    private readonly ArrayBufferWriter<byte> _buffer = new();
    private readonly Utf8JsonWriter _json;
    private readonly JsonEncodedText _member;

    public AuditLines(string member)
    {
        _json = new Utf8JsonWriter(_buffer, new JsonWriterOptions { SkipValidation = true });
        _member = JsonEncodedText.Encode(Subjects.Truncate(member));
    }

    public ReadOnlySpan<byte> Written => _buffer.WrittenSpan;

    public void Clear() => _buffer.ResetWrittenCount();

    public void Add(FinishedCall call)
    {
        Begin(call.Time);
        _json.WriteString("user"u8, Subjects.Truncate(call.Caller.User));
        _json.WriteString("address"u8, call.Caller.Address);
        _json.WriteString("method"u8, call.Method);
        _json.WriteStartArray("keys"u8);
        foreach (ref readonly Access access in call.Keys.AsSpan())
        {
            Add(access);
        }

        _json.WriteEndArray();
        Optional("omitted_keys"u8, call.OmittedKeys);
        Optional("subject"u8, call.Subject);
        Optional("revision"u8, call.Revision);
        _json.WriteString("outcome"u8, Enum.GetName(call.Outcome));
        Optional("error"u8, call.Error);
        Optional("request_bytes"u8, call.RequestBytes);
        Optional("duration_us"u8, (long)call.Duration.TotalMicroseconds);
        End();
    }

    /// <summary>Adds a line about the log itself.</summary>
    public void AddEvent(DateTime time, string name, long count = 0)
    {
        Begin(time);
        _json.WriteString("event"u8, name);
        Optional("count"u8, count);
        End();
    }

    public void Dispose() => _json.Dispose();

    private void Add(in Access access)
    {
        _json.WriteStartObject();
        _json.WriteString("action"u8, access.Action switch
        {
            Action.Put => "put"u8,
            Action.Delete => "delete"u8,
            _ => "read"u8,
        });
        Key("key"u8, "key_base64"u8, access.Key.Span);
        Key("range_end"u8, "range_end_base64"u8, access.End.Span);
        Optional("deleted"u8, access.Deleted);
        if (access.IsTruncated)
        {
            _json.WriteBoolean("is_truncated"u8, true);
        }

        _json.WriteEndObject();
    }

    private void Begin(DateTime time)
    {
        _json.Reset();
        _json.WriteStartObject();
        _json.WriteString("time"u8, time);
        _json.WriteString("member"u8, _member);
    }

    private void End()
    {
        _json.WriteEndObject();
        _json.Flush();
        _buffer.Write("\n"u8);
    }

    private void Key(ReadOnlySpan<byte> textName, ReadOnlySpan<byte> binaryName, ReadOnlySpan<byte> key)
    {
        if (!Utf8.IsValid(key))
        {
            _json.WriteBase64String(binaryName, key);
        }
        else if (!key.IsEmpty)
        {
            _json.WriteString(textName, key);
        }
    }

    private void Optional(ReadOnlySpan<byte> name, long value)
    {
        if (value != 0)
        {
            _json.WriteNumber(name, value);
        }
    }

    private void Optional(ReadOnlySpan<byte> name, string value)
    {
        if (value.Length > 0)
        {
            _json.WriteString(name, value);
        }
    }
}
