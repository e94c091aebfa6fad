using System.Text;

namespace Quorate.Http.Http2;

/// <summary>
/// Decodes header blocks with the dynamic table that the client controls (RFC 7541). Requests that refer to the same table entry
/// share one object.
/// </summary>
internal sealed class HpackDecoder
{
    /// <summary>The size of the dynamic table in bytes. This is the protocol's default, so it need not be announced.</summary>
    public const int TableSize = 4096;

    /// <summary>
    /// The size that is announced, but not enforced, to a client whose share of memory is below <see cref="MaxBytes"/>. Go's
    /// client adds the timeout of each call to the table, and so fills one of any size.
    /// </summary>
    public const int SmallTableSize = 1024;

    /// <summary>The highest value of <see cref="Bytes"/>.</summary>
    public const int MaxBytes = sizeof(char) * TableSize;

    /// <summary>The maximum total size of a request's header fields in bytes.</summary>
    public const int MaxListSize = 64 * 1024;

    private static readonly HeaderField[] s_static =
    [
        new(":authority", ""), new(":method", "GET"), new(":method", "POST"), new(":path", "/"), new(":path", "/index.html"),
        new(":scheme", "http"), new(":scheme", "https"), new(":status", "200"), new(":status", "204"), new(":status", "206"),
        new(":status", "304"), new(":status", "400"), new(":status", "404"), new(":status", "500"), new("accept-charset", ""),
        new("accept-encoding", "gzip, deflate"), new("accept-language", ""), new("accept-ranges", ""), new("accept", ""),
        new("access-control-allow-origin", ""), new("age", ""), new("allow", ""), new("authorization", ""),
        new("cache-control", ""), new("content-disposition", ""), new("content-encoding", ""), new("content-language", ""),
        new("content-length", ""), new("content-location", ""), new("content-range", ""), new("content-type", ""),
        new("cookie", ""), new("date", ""), new("etag", ""), new("expect", ""), new("expires", ""), new("from", ""),
        new("host", ""), new("if-match", ""), new("if-modified-since", ""), new("if-none-match", ""), new("if-range", ""),
        new("if-unmodified-since", ""), new("last-modified", ""), new("link", ""), new("location", ""), new("max-forwards", ""),
        new("proxy-authenticate", ""), new("proxy-authorization", ""), new("range", ""), new("referer", ""), new("refresh", ""),
        new("retry-after", ""), new("server", ""), new("set-cookie", ""), new("strict-transport-security", ""),
        new("transfer-encoding", ""), new("user-agent", ""), new("vary", ""), new("via", ""), new("www-authenticate", ""),
    ];

    /// <summary>The dynamic table, oldest entry first. It has at most 128 entries, and usually only a few.</summary>
    private readonly List<HeaderField> _table = [];
    private int _size;
    private int _limit = TableSize;

    /// <summary>The approximate memory of the dynamic table in bytes.</summary>
    public int Bytes => sizeof(char) * _size;

    /// <summary>Increases when the table changes. While it stays the same, equal blocks decode to equal fields.</summary>
    public long Version { get; private set; }

    /// <summary>
    /// Decodes a block and adds its fields to the list. Returns false if the fields exceed <see cref="MaxListSize"/>; fields
    /// beyond the limit are left out.
    /// </summary>
    /// <exception cref="Http2Exception">The block is malformed. The connection must be closed then.</exception>
    public bool Decode(ReadOnlySpan<byte> block, List<HeaderField> fields)
    {
        int size = 0;
        bool hasFields = false;
        while (block.Length > 0)
        {
            byte first = block[0];
            if (first is >= 0x20 and < 0x40)
            {
                if (hasFields)
                {
                    throw Broken("the size of the table changes behind a field");
                }

                Resize(Number(ref block, 5));
                continue;
            }

            HeaderField field = first >= 0x80 ? Find(Number(ref block, 7)) : Literal(ref block, first >= 0x40 ? 6 : 4);
            if (first is >= 0x40 and < 0x80)
            {
                Add(field);
            }

            hasFields = true;
            size += field.Size;
            if (size <= MaxListSize)
            {
                fields.Add(field);
            }
        }

        return size <= MaxListSize;
    }

    private HeaderField Literal(ref ReadOnlySpan<byte> block, int prefix)
    {
        int index = Number(ref block, prefix);
        string name = index > 0 ? Find(index).Name : Text(ref block);
        return new HeaderField(name, Text(ref block));
    }

    private HeaderField Find(int index)
    {
        if (index <= 0 || index - s_static.Length > _table.Count)
        {
            throw Broken("no such field");
        }

        return index <= s_static.Length ? s_static[index - 1] : _table[^(index - s_static.Length)];
    }

    private void Add(HeaderField field)
    {
        Version++;
        Shrink(_limit - field.Size);
        if (field.Size <= _limit)
        {
            _table.Add(field);
            _size += field.Size;
        }
    }

    private void Resize(int limit)
    {
        if (limit > TableSize)
        {
            throw Broken("the table may not be so large");
        }

        Version++;
        _limit = limit;
        Shrink(limit);
    }

    private void Shrink(int limit)
    {
        while (_table.Count > 0 && _size > limit)
        {
            _size -= _table[0].Size;
            _table.RemoveAt(0);
        }
    }

    private static int Number(ref ReadOnlySpan<byte> block, int prefix)
    {
        int limit = (1 << prefix) - 1, value = block[0] & limit, place = 1;
        if (value == limit)
        {
            // Refuse a number with more than four continuation bytes. No valid index or length is that large.
            for (int shift = 0; ; shift += 7)
            {
                if (place >= block.Length || shift > 21)
                {
                    throw Broken("a number is too long");
                }

                byte next = block[place++];
                value += (next & 0x7f) << shift;
                if (next < 0x80)
                {
                    break;
                }
            }
        }

        block = block[place..];
        return value;
    }

    private static string Text(ref ReadOnlySpan<byte> block)
    {
        if (block.Length == 0)
        {
            throw Broken("it ends too soon");
        }

        bool isCoded = block[0] >= 0x80;
        int length = Number(ref block, 7);
        if (length > block.Length)
        {
            throw Broken("it ends too soon");
        }

        ReadOnlySpan<byte> bytes = block[..length];
        block = block[length..];
        if (!isCoded)
        {
            return Encoding.Latin1.GetString(bytes);
        }

        const int OnStack = 512;
        int most = length * 8 / 5;
        Span<byte> text = most <= OnStack ? stackalloc byte[OnStack] : new byte[most];
        int count = HuffmanCode.Decode(bytes, text);
        return count >= 0 ? Encoding.Latin1.GetString(text[..count]) : throw Broken("a string is wrongly coded");
    }

    private static Http2Exception Broken(string what) => new(Http2Error.Compression, $"broken header block: {what}");
}
