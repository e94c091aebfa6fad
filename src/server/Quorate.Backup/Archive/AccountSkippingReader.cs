using Google.Protobuf;
using Quorate.Backup.Archive.Records;
using static Google.Protobuf.WireFormat;

namespace Quorate.Backup.Archive;

/// <summary>
/// Reads an encoded record, and skips the users and roles in it. Those may be as large as a member's memory allows, and a running
/// backup reads its own files only for their times and positions.
/// </summary>
internal sealed class AccountSkippingReader(Stream file)
{
    private static readonly byte[] s_noAccounts = new Accounts { Description = new() }.ToByteArray();

    private readonly byte[] _part = new byte[1 << 14];
    private long _position;

    /// <summary>
    /// Reads the next <c>size</c> bytes of a file as a record, and returns it encoded again without its users and roles. Returns
    /// null if the record is malformed or cut short.
    /// </summary>
    public static byte[]? Read(Stream file, int size)
    {
        try
        {
            return new AccountSkippingReader(file).ReadMessage(size, isBase: false);
        }
        catch (Exception error) when (error is EndOfStreamException or FormatException)
        {
            return null;
        }
    }

    private byte[] ReadMessage(long size, bool isBase)
    {
        using var message = new MemoryStream();
        using var output = new CodedOutputStream(message, leaveOpen: true);
        long end = _position + size;
        while (_position < end)
        {
            uint tag = (uint)ReadVarint();
            switch (GetTagWireType(tag))
            {
                case WireType.Varint:
                    output.WriteTag(tag);
                    output.WriteInt64(ReadVarint());
                    break;
                case WireType.LengthDelimited when ReadVarint() is >= 0 and long length && length <= end - _position:
                    output.WriteTag(tag);
                    output.WriteBytes(UnsafeByteOperations.UnsafeWrap(ReadField(GetTagFieldNumber(tag), length, isBase)));
                    break;
                case (WireType.Fixed32 or WireType.Fixed64) and var type:
                    // This version defines no fields of fixed size, so a later version has written this one. Skip it.
                    ReadBytes(type == WireType.Fixed32 ? sizeof(int) : sizeof(long), substitute: []);
                    break;
                default:
                    throw new FormatException();
            }
        }

        output.Flush();
        return _position == end ? message.ToArray() : throw new FormatException();
    }

    private byte[] ReadField(int number, long length, bool isBase) => (isBase, number) switch
    {
        (false, Record.BaseFieldNumber) => ReadMessage(length, isBase: true),
        (false, Record.AccountsFieldNumber) => ReadBytes(length, s_noAccounts),
        (false, Record.AuthAndMembersFieldNumber) or (true, BaseSnapshot.AuthAndMembersFieldNumber) => ReadBytes(length, []),
        _ => ReadBytes(length, substitute: null),
    };

    /// <param name="substitute">If this is not null, the bytes are skipped, and this array is returned in their place.</param>
    private byte[] ReadBytes(long length, byte[]? substitute)
    {
        using var kept = new MemoryStream();
        for (_position += length; length > 0; length -= _part.Length)
        {
            Span<byte> next = _part.AsSpan(0, (int)Math.Min(length, _part.Length));
            file.ReadExactly(next);
            kept.Write(substitute is null ? next : []);
        }

        return substitute ?? kept.ToArray();
    }

    private long ReadVarint()
    {
        long value = 0;
        for (int shift = 0; shift < 64; shift += 7)
        {
            byte next = ReadBytes(1, substitute: null)[0];
            value |= (next & 0x7fL) << shift;
            if (next < 0x80)
            {
                return value;
            }
        }

        throw new FormatException();
    }
}
