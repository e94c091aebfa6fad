using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Action = Quorate.Protocol.Observing.KeyAccess.Types.Action;

namespace Quorate.Server.Recording;

/// <summary>
/// Formats lines of the audit log. They are printable ASCII, whatever keys and names they contain. The JSON is assembled by hand,
/// because a JSON writer would validate the constant parts of every line again, which is most of its cost. Only the escaping is
/// left to the library.
/// </summary>
internal sealed class AuditLineFormatter(string member)
{
    /// <summary>The maximum length of a formatted number or time, in bytes.</summary>
    private const int MaxFormatted = 40;

    private static readonly SearchValues<byte> s_plain =
        SearchValues.Create([.. Enumerable.Range(' ', '~' - ' ' + 1).Except(['"', '\\']).Select(each => (byte)each)]);

    private readonly ArrayBufferWriter<byte> _buffer = new();
    private readonly byte[] _member = Encoding.UTF8.GetBytes(member);
    private readonly byte[] _text = new byte[Encoding.UTF8.GetMaxByteCount(CallSubjectText.MaxText)];

    public ReadOnlySpan<byte> Written => _buffer.WrittenSpan;

    public void Clear() => _buffer.ResetWrittenCount();

    public void Add(FinishedCall call)
    {
        Begin(call.Time);
        Text(",\"user\":"u8, call.Caller.User);
        Text(",\"address\":"u8, call.Caller.Address);
        Text(",\"method\":"u8, call.Method);
        Raw(",\"keys\":["u8);
        for (int index = 0; index < call.Keys.Length; index++)
        {
            Raw(index == 0 ? "{"u8 : ",{"u8);
            Add(call.Keys[index]);
        }

        Raw("]"u8);
        Optional(",\"omitted_keys\":"u8, call.OmittedKeys);
        Optional(",\"subject\":"u8, call.Subject);
        Optional(",\"revision\":"u8, call.Revision);
        Text(",\"outcome\":"u8, Enum.GetName(call.Outcome) ?? "Unknown");
        Optional(",\"error\":"u8, call.Error);
        Optional(",\"request_bytes\":"u8, call.RequestBytes);
        Optional(",\"duration_us\":"u8, (long)call.Duration.TotalMicroseconds);
        Raw("}\n"u8);
    }

    /// <summary>
    /// Adds a line about the audit log itself: that it has started or stopped, or how many records it has lost.
    /// </summary>
    public void AddEvent(DateTime time, string name, long count = 0)
    {
        Begin(time);
        Text(",\"event\":"u8, name);
        Optional(",\"count\":"u8, count);
        Raw("}\n"u8);
    }

    private void Add(in RecordedKeyAccess access)
    {
        Raw(access.Action switch
        {
            Action.Put => "\"action\":\"put\""u8,
            Action.Delete => "\"action\":\"delete\""u8,
            _ => "\"action\":\"read\""u8,
        });
        Key(",\"key\":"u8, ",\"key_base64\":"u8, access.Key.Span);
        Key(",\"range_end\":"u8, ",\"range_end_base64\":"u8, access.End.Span);
        Optional(",\"deleted\":"u8, access.Deleted);
        Raw(access.IsTruncated ? ",\"is_truncated\":true}"u8 : "}"u8);
    }

    private void Begin(DateTime time)
    {
        Formatted("{\"time\":\""u8, time, "O");
        Text("\",\"member\":"u8, _member);
    }

    private void Key(ReadOnlySpan<byte> textName, ReadOnlySpan<byte> binaryName, ReadOnlySpan<byte> key)
    {
        if (!Utf8.IsValid(key))
        {
            Text(binaryName, Encoding.ASCII.GetBytes(Convert.ToBase64String(key)));
        }
        else if (!key.IsEmpty)
        {
            Text(textName, key);
        }
    }

    private void Optional(ReadOnlySpan<byte> name, long value)
    {
        if (value != 0)
        {
            Formatted(name, value, default);
        }
    }

    private void Optional(ReadOnlySpan<byte> name, string value)
    {
        if (value.Length > 0)
        {
            Text(name, value);
        }
    }

    private void Formatted<T>(ReadOnlySpan<byte> name, T value, ReadOnlySpan<char> format)
        where T : IUtf8SpanFormattable
    {
        Raw(name);
        value.TryFormat(_buffer.GetSpan(MaxFormatted), out int written, format, CultureInfo.InvariantCulture);
        _buffer.Advance(written);
    }

    private void Text(ReadOnlySpan<byte> name, string value)
    {
        Utf8.FromUtf16(value, _text, out _, out int written);
        Text(name, _text.AsSpan(0, written));
    }

    private void Text(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        value = value.ContainsAnyExcept(s_plain) ? JsonEncodedText.Encode(value).EncodedUtf8Bytes : value;
        int length = name.Length + value.Length + 2;
        Span<byte> target = _buffer.GetSpan(length);
        name.CopyTo(target);
        value.CopyTo(target[(name.Length + 1)..]);
        target[name.Length] = target[length - 1] = (byte)'"';
        _buffer.Advance(length);
    }

    private void Raw(ReadOnlySpan<byte> json)
    {
        json.CopyTo(_buffer.GetSpan(json.Length));
        _buffer.Advance(json.Length);
    }
}
