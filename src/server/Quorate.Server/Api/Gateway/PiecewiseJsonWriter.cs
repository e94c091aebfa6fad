using System.Globalization;
using System.Text.Json;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.Json;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Writes a response with key-value pairs as JSON, in the form of <see cref="WireToJson"/>. It writes a piece at a time, so a
/// response of any size needs little memory.
/// </summary>
/// <param name="pieceSize">
/// The intended size of a piece of JSON, in bytes. A piece can be longer by a few field names and numbers.
/// </param>
internal abstract class PiecewiseJsonWriter(Utf8JsonWriter writer, int pieceSize)
{
    private IEnumerator<bool>? _steps;
    private long _pieceEnd;

    protected Utf8JsonWriter Writer => writer;

    private long Room => _pieceEnd - writer.BytesCommitted - writer.BytesPending;

    /// <summary>Writes the next piece. Returns false if it was the last.</summary>
    public bool WritePiece()
    {
        using Lock.Scope step = Enter();
        _steps ??= WriteInSteps().GetEnumerator();
        _pieceEnd = writer.BytesCommitted + pieceSize;
        bool hasMore = true;
        while (hasMore && Room > 0)
        {
            hasMore = _steps.MoveNext();
        }

        writer.Flush();
        return hasMore;
    }

    /// <summary>Takes the lock that keeps the rows of the database valid while a piece is written.</summary>
    protected abstract Lock.Scope Enter();

    /// <summary>
    /// Writes the response in small steps, one for each item that it yields; the items' values are ignored. No step may keep a
    /// reference to a row for the next one, because the view of the database can change between pieces.
    /// </summary>
    protected abstract IEnumerable<bool> WriteInSteps();

    /// <summary>
    /// Writes a key-value pair, or as much of it as fits into the current piece. Returns true if more of it is left.
    /// </summary>
    /// <param name="sent">
    /// How many bytes of the key and the value together were written so far. Pass 0 for a new pair; the method advances it.
    /// </param>
    protected bool WritePair(RowParts row, bool keysOnly, ref int sent)
    {
        ReadOnlySpan<byte> value = keysOnly ? default : row.Value;
        if (sent == 0)
        {
            Writer.WriteStartObject();
            Writer.WritePropertyName("key"u8);
        }

        if (sent < row.Key.Length || sent == 0)
        {
            if (WriteBytes(row.Key[sent..], ref sent))
            {
                return true;
            }

            WriteNumber("create_revision"u8, row.Created);
            WriteNumber("mod_revision"u8, row.Modified);
            WriteNumber("version"u8, row.Version);
            if (!value.IsEmpty)
            {
                Writer.WritePropertyName("value"u8);
            }
        }

        if (!value.IsEmpty && WriteBytes(value[(sent - row.Key.Length)..], ref sent))
        {
            return true;
        }

        WriteNumber("lease"u8, row.Lease);
        Writer.WriteEndObject();
        return false;
    }

    /// <summary>
    /// Writes as much of a key or value as fits into the current piece, in base64, which turns three bytes into four. Returns
    /// true if more is left.
    /// </summary>
    private bool WriteBytes(ReadOnlySpan<byte> rest, ref int sent)
    {
        int count = (int)Math.Min(rest.Length, Math.Max(Room / 4, 1) * 3);
        Writer.WriteBase64StringSegment(rest[..count], isFinalSegment: count == rest.Length);
        sent += count;
        return count < rest.Length;
    }

    /// <summary>Writes a number as a string, because many JSON parsers lose precision with 64 bits. Omits zero.</summary>
    protected void WriteNumber(ReadOnlySpan<byte> name, long value)
    {
        if (value != 0)
        {
            Span<byte> digits = stackalloc byte[20];
            value.TryFormat(digits, out int length, default, CultureInfo.InvariantCulture);
            Writer.WriteString(name, digits[..length]);
        }
    }
}
