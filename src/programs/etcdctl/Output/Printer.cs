using System.Text;
using Google.Protobuf;
using Quorate.CommandLine;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Protocol.Text;

namespace Quorate.Etcdctl.Output;

/// <summary>
/// Prints responses in the selected format (spec 07 §5). As in Go's tools, a format that a command does not support causes an
/// error only after the call was made.
/// </summary>
internal sealed class Printer
{
    private readonly string _format;
    private readonly Stream _output = Output;
    private bool _isPrinting;

    private Printer(string format, bool isHex)
    {
        _format = format;
        IsHex = isHex;
    }

    /// <summary>
    /// The output stream: standard output, except in tests. If it is a terminal, control characters are escaped.
    /// </summary>
    public static Stream Output { get; set; } = Console.IsOutputRedirected ? StandardOutput.Open()
        : new EscapingStream(StandardOutput.Open());

    public bool IsHex { get; }

    public bool IsSimple => _format == "simple";

    public bool IsFields => _format == "fields";

    public static Printer For(string format, bool isHex) => format is "simple" or "json" or "fields" or "table" or "protobuf"
        ? new Printer(format, isHex)
        : throw new CommandException(ExitCodes.BadFeature, "unsupported output format");

    /// <summary>Prints a message in the selected format.</summary>
    /// <param name="simple">Writes the simple format.</param>
    /// <param name="json">Writes the JSON format.</param>
    /// <param name="fields">Writes the format "fields"; null if the command does not support it.</param>
    /// <param name="table">Creates the table; null if the command does not support tables.</param>
    public void Print(IMessage? message, Action simple, Action<JsonWriter> json, Action? fields = null, Func<Table>? table = null)
    {
        _isPrinting = true;
        try
        {
            Write(message, simple, json, fields, table);
        }
        finally
        {
            _isPrinting = false;
            _output.Flush();
        }
    }

    private void Write(IMessage? message, Action simple, Action<JsonWriter> json, Action? fields, Func<Table>? table)
    {
        switch (_format)
        {
            case "simple":
                simple();
                break;
            case "json":
                json(new JsonWriter(_output));
                Line("");
                break;
            case "fields" when fields is not null:
                fields();
                break;
            case "table" when table is not null:
                Write(table().ToString());
                break;
            case "protobuf" when message is not null:
                message.WriteTo(_output);
                break;
            default:
                throw new CommandException(ExitCodes.BadFeature, $"{_format} not supported as output format");
        }
    }

    /// <summary>
    /// Writes text or JSON, with invisible characters escaped. Keys and values that must stay exact go through
    /// <see cref="Bytes"/> instead.
    /// </summary>
    public void Write(string text)
    {
        _output.Write(Encoding.UTF8.GetBytes(InvisibleCharEscaper.Lines(text)));
        if (!_isPrinting)
        {
            _output.Flush();
        }
    }

    public void Line(string text) => Write(text + "\n");

    /// <summary>
    /// Writes a line with keys, users or roles. It is escaped only for a terminal, since scripts pass these on to other commands.
    /// </summary>
    public void ExactLine(string text)
    {
        _output.Write(Encoding.UTF8.GetBytes(text + "\n"));
        _output.Flush();
    }

    /// <summary>Writes a key or a value and a line break, in hexadecimal if --hex is set.</summary>
    public void Bytes(ByteString bytes)
    {
        if (IsHex)
        {
            WriteHex(bytes.Span);
        }
        else
        {
            _output.Write(bytes.Span);
        }

        _output.WriteByte((byte)'\n');
    }

    private void WriteHex(ReadOnlySpan<byte> bytes)
    {
        ReadOnlySpan<byte> digits = "0123456789abcdef"u8;
        Span<byte> text = stackalloc byte[1024];
        while (!bytes.IsEmpty)
        {
            int count = Math.Min(bytes.Length, text.Length / 4);
            for (int index = 0, at = 0; index < count; index++)
            {
                (text[at++], text[at++]) = ((byte)'\\', (byte)'x');
                (text[at++], text[at++]) = (digits[bytes[index] >> 4], digits[bytes[index] & 15]);
            }

            _output.Write(text[..(count * 4)]);
            bytes = bytes[count..];
        }
    }

    public void Pair(KeyValue pair, bool valueOnly = false)
    {
        if (!valueOnly)
        {
            Bytes(pair.Key);
        }

        Bytes(pair.Value);
    }

    public void Field(string name, object value) => Line($"\"{name}\" : {value}");

    public void QuotedField(string name, ReadOnlySpan<byte> value) => Line($"\"{name}\" : {GoText.Quote(value)}");

    public void QuotedField(string name, string value) => QuotedField(name, Encoding.UTF8.GetBytes(value));

    public void IdField(string name, ulong id) =>
        Field(name, IsHex ? id.ToString("x") : id.ToString(System.Globalization.CultureInfo.InvariantCulture));

    public void HeaderFields(ResponseHeader? header)
    {
        header ??= new ResponseHeader();
        IdField("ClusterID", header.ClusterId);
        IdField("MemberID", header.MemberId);
        if (header.Revision > 0)
        {
            Field("Revision", header.Revision);
        }

        Field("RaftTerm", header.RaftTerm);
    }

    public void PairFields(string prefix, KeyValue pair)
    {
        QuotedField(prefix + "Key", pair.Key.Span);
        Field(prefix + "CreateRevision", pair.CreateRevision);
        Field(prefix + "ModRevision", pair.ModRevision);
        Field(prefix + "Version", pair.Version);
        QuotedField(prefix + "Value", pair.Value.Span);
        Field(prefix + "Lease", IsHex ? GoText.LeaseId(pair.Lease)
            : pair.Lease.ToString(System.Globalization.CultureInfo.InvariantCulture));
    }
}
