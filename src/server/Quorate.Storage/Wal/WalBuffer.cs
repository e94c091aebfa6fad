using System.Buffers.Binary;
using Quorate.Protocol.Wire;
using Quorate.Raft.Messages;
using Quorate.Storage.Files;

namespace Quorate.Storage.Wal;

/// <summary>Encodes records with a running checksum, so that one write can store many of them (spec 05 §2.1 to §2.3).</summary>
internal sealed class WalBuffer
{
    /// <summary>The maximum size of a varint of 32 bits, in bytes.</summary>
    private const int MaxNumber = 5;

    /// <summary>
    /// The maximum size of a record's header in bytes: the length of the frame, the type, the checksum and the length of the
    /// data.
    /// </summary>
    private const int MaxHeader = 8 + 2 + (1 + MaxNumber) + (1 + MaxNumber);

    private byte[] _bytes = new byte[64 * 1024];
    private int _length;

    public uint Checksum { get; set; }

    public ReadOnlySpan<byte> Written => _bytes.AsSpan(0, _length);

    public bool IsEmpty => _length == 0;

    /// <summary>Returns the records, followed by a number of zeros.</summary>
    public ReadOnlySpan<byte> WithZeros(int count)
    {
        Reserve(count);
        _bytes.AsSpan(_length, count).Clear();
        return _bytes.AsSpan(0, _length + count);
    }

    public void Clear()
    {
        _length = 0;

        // Release the memory of an exceptionally large batch.
        if (_bytes.Length > 4 * 1024 * 1024)
        {
            _bytes = new byte[64 * 1024];
        }
    }

    public void AddChecksum() => Frame(WalRecordType.Checksum, [], hasData: false);

    public void Add(WalRecordType type, ReadOnlySpan<byte> data)
    {
        Checksum = Crc32C.Update(Checksum, data);
        Frame(type, data, hasData: true);
    }

    public void AddEntry(in Entry entry)
    {
        // Encode the entry directly at its final position, which assumes a checksum of five bytes. A shorter checksum makes Frame
        // move the entry by a few bytes.
        int size = RaftWire.SizeOf(entry);
        int lengthSize = Varint.SizeOf((uint)size);
        Reserve((2 * MaxHeader) + size);
        Span<byte> data = _bytes.AsSpan(_length + MaxHeader - MaxNumber + lengthSize, size);
        RaftWire.Write(data, entry);
        Checksum = Crc32C.Update(Checksum, data);
        Frame(WalRecordType.Entry, data, hasData: true);
    }

    private void Frame(WalRecordType type, ReadOnlySpan<byte> data, bool hasData)
    {
        Reserve((2 * MaxHeader) + data.Length);
        Span<byte> target = _bytes.AsSpan(_length);
        Span<byte> header = stackalloc byte[MaxHeader];
        int size = 0;
        header[size++] = 0x08;
        header[size++] = (byte)type;
        header[size++] = 0x10;
        size += Varint.Write(header[size..], Checksum);
        if (hasData)
        {
            header[size++] = 0x1a;
            size += Varint.Write(header[size..], (uint)data.Length);
        }

        int record = size + data.Length;
        int padding = (8 - (record % 8)) % 8;
        data.CopyTo(target[(8 + size)..]);
        BinaryPrimitives.WriteUInt64LittleEndian(target, (uint)record | (padding == 0 ? 0UL : (0x80UL | (uint)padding) << 56));
        header[..size].CopyTo(target[8..]);
        target.Slice(8 + record, padding).Clear();
        _length += 8 + record + padding;
    }

    private void Reserve(int count)
    {
        if (_length + count > _bytes.Length)
        {
            // The log writes in pieces, so the buffer holds at most one large entry. Doubling would waste as much again.
            Array.Resize(ref _bytes, _length + count + (64 * 1024));
        }
    }
}
