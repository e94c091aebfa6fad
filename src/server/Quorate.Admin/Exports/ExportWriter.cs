using Google.Protobuf;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Exports;

/// <summary>
/// Writes the file of an export: JSON with one line for each key, and one for each line of a text value that has several. It has
/// no revisions or lease IDs, so the same data gives the same file. It is valid JSON only after <see cref="End"/>.
/// </summary>
/// <param name="isAscii">Whether to escape all characters outside ASCII.</param>
internal sealed class ExportWriter(TextWriter output, ByteString prefix, bool isAscii)
{
    private readonly ReadableJsonWriter _json = new(output, isAscii);

    public long Count { get; private set; }

    /// <summary>The number of keys written so far that have a lease.</summary>
    public long Leased { get; private set; }

    public void Add(KeyValue pair)
    {
        BeginIfEmpty();
        output.Write(Count++ == 0 ? "\n    {" : ",\n    {");
        _json.WriteField("key", pair.Key);
        Leased += pair.Lease == 0 ? 0 : 1;
        output.Write(pair.Lease == 0 ? ", " : ", \"leased\": true, ");
        if (pair.Value.Span.TrimEnd((byte)'\n').Contains((byte)'\n') && ReadableJsonWriter.IsText(pair.Value))
        {
            WriteLines(pair.Value.ToStringUtf8());
        }
        else
        {
            _json.WriteField("value", pair.Value);
        }

        output.Write('}');
    }

    public void End()
    {
        BeginIfEmpty();
        output.Write("\n  ]\n}\n");
        output.Flush();
    }

    private void BeginIfEmpty()
    {
        if (Count == 0)
        {
            output.Write("{\n  ");
            _json.WriteField("prefix", prefix);
            output.Write(",\n  \"keys\": [");
        }
    }

    private void WriteLines(ReadOnlySpan<char> text)
    {
        foreach (Range line in text.Split('\n'))
        {
            output.Write(line.Start.Value == 0 ? "\"lines\": [\n      " : ",\n      ");
            _json.WriteString(text[line]);
        }

        output.Write("\n    ]");
    }
}
