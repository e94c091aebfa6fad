using System.Buffers.Binary;
using Quorate.Http.Http2;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.Wire;
using Quorate.Server.Replication;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The body of a range response, with gRPC's message prefix. The rows in the database are already encoded key-value pairs (spec
/// 01 §3), so they are copied only once, from the database's pages to the output, however large the response is.
/// </summary>
internal sealed class RangeBody : IBody
{
    private const byte PairTag = 0x12;
    private const byte MoreTag = 0x18;
    private const byte CountTag = 0x20;

    // Tags of the fields in a key-value pair.
    private const byte KeyTag = 0x0a;
    private const byte CreatedTag = 0x10;
    private const byte ModifiedTag = 0x18;
    private const byte VersionTag = 0x20;
    private const byte LeaseTag = 0x30;

    private const int Prefix = 5;
    private const int MaxPairPrefix = WireNumbers.MaxField;
    private const int MaxKeyless = 5 * WireNumbers.MaxField;

    private readonly RangeResult _result;
    private readonly HeaderEncoding _header;

    /// <summary>Holds a small part of the response while the output has room for only some of its bytes.</summary>
    private byte[] _part = new byte[Prefix + HeaderEncoding.MaxSize];
    private int _partLength;
    private int _partSent;
    private int _next;
    private int _rowLeft;

    public RangeBody(RangeResult result, IMember member)
    {
        _result = result;
        _header = new HeaderEncoding(member, result.Revision);
        MessageSize = _header.Size + (result.More ? 2 : 0) + WireNumbers.FieldSize((ulong)result.Count);
        foreach (Row row in result.Rows)
        {
            MessageSize += WireNumbers.NestedSize(result.KeysOnly ? KeyOnlySize(RowCodec.Decode(row.Span)) : row.Length);
        }

        Restart();
    }

    /// <summary>The size of the message without its prefix, in bytes.</summary>
    public long MessageSize { get; }

    public long Size => Prefix + MessageSize;

    /// <summary>Starts again at the first byte.</summary>
    public void Restart()
    {
        _part[0] = 0;
        BinaryPrimitives.WriteUInt32BigEndian(_part.AsSpan(1), (uint)MessageSize);
        _partLength = Prefix + _header.Write(_part.AsSpan(Prefix));
        _partSent = _next = _rowLeft = 0;
    }

    public void Fill(Span<byte> span)
    {
        lock (_result.Rows)
        {
            FillFrom(_result.Rows, span);
            _result.Next = _rowLeft > 0 ? _next - 1 : _next;
            _result.Sent += span.Length;
        }
    }

    private void FillFrom(List<Row> rows, Span<byte> span)
    {
        while (!span.IsEmpty)
        {
            if (_partSent < _partLength)
            {
                int count = Math.Min(span.Length, _partLength - _partSent);
                _part.AsSpan(_partSent, count).CopyTo(span);
                _partSent += count;
                span = span[count..];
            }
            else if (_rowLeft > 0)
            {
                int count = Math.Min(span.Length, _rowLeft);
                rows[_next - 1].Span.Slice(rows[_next - 1].Length - _rowLeft, count).CopyTo(span);
                _rowLeft -= count;
                span = span[count..];
            }
            else if (_next < rows.Count)
            {
                span = span[BeginPair(rows[_next++], span)..];
            }
            else
            {
                WriteTail();
            }
        }
    }

    /// <summary>
    /// Writes a pair directly to the output if there is room for all of it. Otherwise prepares its prefix as a separate part.
    /// Returns the number of bytes written.
    /// </summary>
    private int BeginPair(Row row, Span<byte> span)
    {
        _partSent = _partLength = 0;
        if (_result.KeysOnly)
        {
            WriteKey(RowCodec.Decode(row.Span));
            return 0;
        }

        if (span.Length < MaxPairPrefix + row.Length)
        {
            _partLength = WireNumbers.Prefix(_part, PairTag, row.Length);
            _rowLeft = row.Length;
            return 0;
        }

        int length = WireNumbers.Prefix(span, PairTag, row.Length);
        row.Span.CopyTo(span[length..]);
        return length + row.Length;
    }

    private void WriteKey(in RowParts row)
    {
        int most = MaxPairPrefix + MaxKeyless + row.Key.Length;
        if (_part.Length < most)
        {
            _part = new byte[most];
        }

        Span<byte> span = _part;
        int length = WireNumbers.Prefix(span, PairTag, KeyOnlySize(row));
        length += WireNumbers.Prefix(span[length..], KeyTag, row.Key.Length);
        row.Key.CopyTo(span[length..]);
        length += row.Key.Length;
        length += WireNumbers.Field(span[length..], CreatedTag, (ulong)row.Created);
        length += WireNumbers.Field(span[length..], ModifiedTag, (ulong)row.Modified);
        length += WireNumbers.Field(span[length..], VersionTag, (ulong)row.Version);
        _partLength = length + WireNumbers.Field(span[length..], LeaseTag, (ulong)row.Lease);
    }

    private void WriteTail()
    {
        _partSent = 0;
        int length = WireNumbers.Field(_part, MoreTag, _result.More ? 1UL : 0);
        _partLength = length + WireNumbers.Field(_part.AsSpan(length), CountTag, (ulong)_result.Count);
        if (_partLength == 0)
        {
            throw new InvalidOperationException("the answer has ended");
        }
    }

    private static int KeyOnlySize(in RowParts row) =>
        WireNumbers.NestedSize(row.Key.Length) + WireNumbers.FieldSize((ulong)row.Created)
        + WireNumbers.FieldSize((ulong)row.Modified) + WireNumbers.FieldSize((ulong)row.Version)
        + WireNumbers.FieldSize((ulong)row.Lease);
}
