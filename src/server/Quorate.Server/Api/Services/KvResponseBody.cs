using Quorate.Http.Http2;
using Quorate.Http.Rpc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol.Wire;
using Quorate.Storage.Bolt;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The body of a gRPC response with key-value pairs. The rows in the database are already encoded pairs (spec 01 §3), so they are
/// copied only once, from the database's pages to the output, however large the response is.
/// </summary>
internal sealed class KvResponseBody(LazyResponse response) : IOutgoingBody
{
    // Tags of the fields in a key-value pair.
    private const byte KeyTag = 0x0a;
    private const byte CreatedTag = 0x10;
    private const byte ModifiedTag = 0x18;
    private const byte VersionTag = 0x20;
    private const byte LeaseTag = 0x30;

    private const int MaxNumbers = 4 * WireFieldWriter.MaxField;

    private readonly KvResponseTemplate _outline = new(response);
    private int _outlineSent;
    private int _nextGap;
    private KvResponseTemplate.Gap _gap;
    private RowCursor _cursor;

    /// <summary>
    /// How many bytes of the key-value pair at <c>_cursor</c>, including its tag and length, were copied to the output so far.
    /// </summary>
    private int _pairSent;

    /// <summary>The size of the message without gRPC's five-byte prefix, in bytes.</summary>
    public long MessageSize => _outline.MessageSize;

    public long Size => MessagePrefix.Length + MessageSize;

    public void Restart() => (_outlineSent, _nextGap, _cursor, _pairSent) = (0, 0, default, 0);

    public void Fill(Span<byte> span)
    {
        using Lock.Scope step = response.Read.Enter();
        while (!span.IsEmpty)
        {
            span = span[(_cursor.HasRow ? CopyPairs(span) : CopyOutline(span))..];
        }
    }

    public bool TryFill(Span<byte> span)
    {
        (int, int, KvResponseTemplate.Gap, RowCursor, int) before = (_outlineSent, _nextGap, _gap, _cursor, _pairSent);
        try
        {
            using var scope = CachedReads.Require();
            Fill(span);
            return true;
        }
        catch (PageNotCachedException)
        {
            (_outlineSent, _nextGap, _gap, _cursor, _pairSent) = before;
            return false;
        }
    }

    /// <summary>
    /// Copies the encoded fields that precede the next run of key-value pairs, or moves on to that run if they are all copied.
    /// Returns the number of bytes written.
    /// </summary>
    private int CopyOutline(Span<byte> span)
    {
        int end = _nextGap < _outline.Gaps.Count ? _outline.Gaps[_nextGap].Offset : _outline.Bytes.Length;
        if (_outlineSent == end)
        {
            // Move on to the next gap, the place of a run of pairs. If the caller of Fill asks for more bytes than the body has,
            // there is none, and the index throws, which keeps Fill from looping forever.
            _gap = _outline.Gaps[_nextGap++];
            _cursor = _gap.Rows.Start;
            return 0;
        }

        int count = Math.Min(span.Length, end - _outlineSent);
        _outline.Bytes.Slice(_outlineSent, count).CopyTo(span);
        _outlineSent += count;
        return count;
    }

    /// <summary>
    /// Copies key-value pairs until the span is full or the current run of pairs has ended. Returns the number of bytes written.
    /// </summary>
    private int CopyPairs(Span<byte> span)
    {
        Span<byte> prefix = stackalloc byte[2 * WireFieldWriter.MaxField], numbers = stackalloc byte[MaxNumbers];
        int written = 0;
        while (_cursor.HasRow && written < span.Length)
        {
            ReadOnlySpan<byte> row = _cursor.Row.Span;
            if (_gap.Rows.KeysOnly)
            {
                RowParts parts = RowCodec.Decode(row);
                int length = WireFieldWriter.Prefix(prefix, _gap.Tag, ResponseRows.SizeWithoutValue(parts));
                length += WireFieldWriter.Prefix(prefix[length..], KeyTag, parts.Key.Length);
                written += CopyPair(prefix[..length], parts.Key, numbers[..WriteNumbers(numbers, parts)], span[written..]);
            }
            else if (_pairSent == 0 && span.Length - written >= WireFieldWriter.MaxField + row.Length)
            {
                written += WireFieldWriter.Prefix(span[written..], _gap.Tag, row.Length);
                row.CopyTo(span[written..]);
                written += row.Length;
                _cursor.MoveNext();
            }
            else
            {
                written += CopyPair(prefix[..WireFieldWriter.Prefix(prefix, _gap.Tag, row.Length)], row, default,
                    span[written..]);
            }
        }

        return written;
    }

    /// <summary>
    /// Copies as much as fits of an encoded pair, which is given as three consecutive pieces. It continues after the
    /// <c>_pairSent</c> bytes that were copied before, and advances the cursor once the pair is complete. Returns the number of
    /// bytes written.
    /// </summary>
    private int CopyPair(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second, ReadOnlySpan<byte> third, Span<byte> span)
    {
        int count = CopyRest(first, _pairSent, span);
        count += CopyRest(second, _pairSent - first.Length, span[count..]);
        count += CopyRest(third, _pairSent - first.Length - second.Length, span[count..]);
        _pairSent += count;
        if (_pairSent == first.Length + second.Length + third.Length)
        {
            _pairSent = 0;
            _cursor.MoveNext();
        }

        return count;
    }

    private static int CopyRest(ReadOnlySpan<byte> piece, int sent, Span<byte> span)
    {
        piece = piece[Math.Clamp(sent, 0, piece.Length)..];
        int count = Math.Min(piece.Length, span.Length);
        piece[..count].CopyTo(span);
        return count;
    }

    private static int WriteNumbers(Span<byte> span, in RowParts row)
    {
        int length = WireFieldWriter.Field(span, CreatedTag, (ulong)row.Created);
        length += WireFieldWriter.Field(span[length..], ModifiedTag, (ulong)row.Modified);
        length += WireFieldWriter.Field(span[length..], VersionTag, (ulong)row.Version);
        return length + WireFieldWriter.Field(span[length..], LeaseTag, (ulong)row.Lease);
    }
}
