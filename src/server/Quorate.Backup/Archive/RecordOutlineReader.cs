using Google.Protobuf;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol.KeyValues;
using static Google.Protobuf.WireFormat;

namespace Quorate.Backup.Archive;

/// <summary>
/// Reads an encoded record, and skips the cluster's data in it: changes, users and roles. Parsing those can take most of a small
/// container's memory, whereas a running backup and a listing read the files only for their times and positions.
/// </summary>
internal sealed class RecordOutlineReader(Stream file)
{
    // The smallest contents that RecordFile accepts as valid.
    private static readonly byte[] s_noAccounts = new Accounts { Description = new() }.ToByteArray();
    private static readonly byte[] s_noChanges = new Changes { Events = { new Event { Kv = new() } } }.ToByteArray();

    private readonly byte[] _part = new byte[1 << 14];
    private long _position;

    /// <summary>
    /// Reads the next <c>size</c> bytes of a file as a record, and returns it encoded again without the cluster's data. Returns
    /// null if the record is malformed or cut short.
    /// </summary>
    public static byte[]? Read(Stream file, int size)
    {
        try
        {
            return new RecordOutlineReader(file).CopyMessage(size, isBase: false);
        }
        catch (Exception error) when (error is EndOfStreamException or FormatException)
        {
            return null;
        }
    }

    private byte[] CopyMessage(long size, bool isBase)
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
        return _position == end ? message.ToArray() : throw new FormatException();
    }

    /// <summary>
    /// Reads a field that may contain the cluster's data, and returns the bytes that replace it. For any other field, it reads
    /// nothing and returns null.
    /// </summary>
    private byte[]? ReadSubstitute(int number, long length, bool isBase)
    {
        switch (isBase, number)
        {
            case (false, Record.BaseFieldNumber):
                return CopyMessage(length, isBase: true);
            case (false, Record.ChangesFieldNumber):
                CopyBytes(length, Stream.Null);
                return s_noChanges;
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
