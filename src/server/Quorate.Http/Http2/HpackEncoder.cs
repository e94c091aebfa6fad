using System.Buffers;
using System.Text;
using Quorate.Protocol.Wire;

namespace Quorate.Http.Http2;

/// <summary>
/// Encodes header blocks. The fields that every gRPC response has are added to the client's table once; after that each takes one
/// byte. Other fields are written as literals.
/// </summary>
internal sealed class HpackEncoder
{
    /// <summary>
    /// The most bytes that <c>WriteGrpcHead</c> or <c>WriteGrpcTail</c> writes, including a change of the table size.
    /// </summary>
    public const int MaxGrpcSize = 32;

    private const byte Status200 = 0x88;
    private const byte Indexed = 0x80;
    private const byte Added = 0x40;
    private const byte ContentTypeName = 31;
    private const byte NoTable = 0x20;
    private const int FirstOfTable = 62;

    private bool _hasContentType;
    private bool _hasTail;
    private bool _usesTable = true;
    private bool _mustAnnounceSize;

    /// <summary>
    /// Applies the table size that the client allows. If it is below the default, the table is never used again (RFC 7541 §4.2).
    /// </summary>
    public void Limit(uint size)
    {
        if (size < HpackDecoder.TableSize && _usesTable)
        {
            _usesTable = _hasContentType = _hasTail = false;
            _mustAnnounceSize = true;
        }
    }

    /// <summary>Writes the headers of a gRPC response. Returns the number of bytes.</summary>
    public int WriteGrpcHead(Span<byte> block)
    {
        int length = Begin(block);
        block[length++] = Status200;
        if (_hasContentType)
        {
            block[length++] = (byte)(Indexed | (_hasTail ? FirstOfTable + 2 : FirstOfTable));
            return length;
        }

        block[length++] = _usesTable ? (byte)(Added | ContentTypeName) : (byte)0x0f;
        if (!_usesTable)
        {
            block[length++] = ContentTypeName - 0x0f;
        }

        _hasContentType = _usesTable;
        return length + Text(block[length..], "application/grpc"u8);
    }

    /// <summary>Writes the trailers of a successful gRPC response. Returns the number of bytes.</summary>
    public int WriteGrpcTail(Span<byte> block)
    {
        int length = Begin(block);
        if (_hasTail)
        {
            block[length++] = Indexed | (FirstOfTable + 1);
            block[length++] = Indexed | FirstOfTable;
            return length;
        }

        // WriteGrpcHead assumes that grpc-status and grpc-message are added after the content type in the client's table. So they
        // are added to the table only once the content type is there.
        _hasTail = _usesTable && _hasContentType;
        byte way = _hasTail ? Added : (byte)0;
        block[length++] = way;
        length += Text(block[length..], "grpc-status"u8);
        length += Text(block[length..], "0"u8);
        block[length++] = way;
        length += Text(block[length..], "grpc-message"u8);
        return length + Text(block[length..], ""u8);
    }

    /// <summary>Writes any fields, with their names in lower case.</summary>
    public void Write(IBufferWriter<byte> block, int? status, IEnumerable<KeyValuePair<string, string>> fields)
    {
        block.Advance(Begin(block.GetSpan(1)));
        if (status == 200)
        {
            block.Write((ReadOnlySpan<byte>)[Status200]);
        }
        else if (status is { } other)
        {
            Write(block, ":status", other.ToString(System.Globalization.CultureInfo.InvariantCulture));
        }

        foreach ((string name, string value) in fields)
        {
            Write(block, name.ToLowerInvariant(), value);
        }
    }

    private static void Write(IBufferWriter<byte> block, string name, string value)
    {
        block.Write((ReadOnlySpan<byte>)[0]);
        Write(block, name);
        Write(block, value);
    }

    private static void Write(IBufferWriter<byte> block, string text)
    {
        const int PrefixLimit = 0x7f;
        int length = text.Length;
        if (length < PrefixLimit)
        {
            block.Write((ReadOnlySpan<byte>)[(byte)length]);
        }
        else
        {
            block.Write((ReadOnlySpan<byte>)[PrefixLimit]);
            block.Advance(Varint.Write(block.GetSpan(WireFieldWriter.MaxField), (ulong)(length - PrefixLimit)));
        }

        Encoding.Latin1.GetBytes(text, block);
    }

    private int Begin(Span<byte> block)
    {
        if (!_mustAnnounceSize)
        {
            return 0;
        }

        _mustAnnounceSize = false;
        block[0] = NoTable;
        return 1;
    }

    private static int Text(Span<byte> block, ReadOnlySpan<byte> text)
    {
        block[0] = (byte)text.Length;
        text.CopyTo(block[1..]);
        return 1 + text.Length;
    }
}
