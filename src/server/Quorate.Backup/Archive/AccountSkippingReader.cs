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
    /// <param name="buffer">Holds the result. Reusing it avoids megabytes of garbage for each large record of changes.</param>
    public static ArraySegment<byte>? Read(Stream file, int size, MemoryStream buffer)
    {
        buffer.SetLength(0);
        try
        {
            return new AccountSkippingReader(file).CopyMessage(size, buffer, isBase: false);
        }
        catch (Exception error) when (error is EndOfStreamException or FormatException)
        {
            return null;
        }
    }

    private ArraySegment<byte> CopyMessage(long size, MemoryStream message, bool isBase)
    {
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
                    if (ReadSubstitute(GetTagFieldNumber(tag), length, isBase) is { } substitute)
                    {
                        output.WriteBytes(UnsafeByteOperations.UnsafeWrap(substitute));
                    }
                    else
                    {
                        output.WriteLength((int)length);
                        output.Flush();
                        CopyBytes(length, message);
                    }

                    break;
                case (WireType.Fixed32 or WireType.Fixed64) and var type:
                    // This version defines no fields of fixed size, so a later version has written this one. Skip it.
                    ReadPart(type == WireType.Fixed32 ? sizeof(int) : sizeof(long));
                    break;
                default:
                    throw new FormatException();
            }
        }

        output.Flush();
        return _position == end ? new(message.GetBuffer(), 0, (int)message.Length) : throw new FormatException();
    }

    /// <summary>
    /// Reads a field that may contain users and roles, and returns the bytes that replace it. For any other field, it reads
    /// nothing and returns null.
    /// </summary>
    private byte[]? ReadSubstitute(int number, long length, bool isBase)
    {
        switch (isBase, number)
        {
            case (false, Record.BaseFieldNumber):
                return [.. CopyMessage(length, new MemoryStream(), isBase: true)];
            case (false, Record.AccountsFieldNumber):
                CopyBytes(length, Stream.Null);
                return s_noAccounts;
            case (false, Record.AuthAndMembersFieldNumber) or (true, BaseSnapshot.AuthAndMembersFieldNumber):
                CopyBytes(length, Stream.Null);
                return [];
            default:
                return null;
        }
    }

    private void CopyBytes(long length, Stream target)
    {
        for (; length > 0; length -= _part.Length)
        {
            target.Write(ReadPart((int)Math.Min(length, _part.Length)));
        }
    }

    private ReadOnlySpan<byte> ReadPart(int length)
    {
        file.ReadExactly(_part, 0, length);
        _position += length;
        return _part.AsSpan(0, length);
    }

    private long ReadVarint()
    {
        long value = 0;
        for (int shift = 0; shift < 64; shift += 7)
        {
            byte next = ReadPart(1)[0];
            value |= (next & 0x7fL) << shift;
            if (next < 0x80)
            {
                return value;
            }
        }

        throw new FormatException();
    }
}
