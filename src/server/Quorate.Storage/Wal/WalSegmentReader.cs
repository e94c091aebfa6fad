using System.Buffers.Binary;
using Quorate.Protocol.Wire;
using Quorate.Storage.Files;

namespace Quorate.Storage.Wal;

/// <summary>Reads the records of one segment and verifies their running checksum (spec 05 §2.1 to §2.3, §2.7).</summary>
internal sealed class WalSegmentReader(IFile file, bool isLast, uint checksum, long start = 0)
{
    private const int FrameHeader = 8;
    private const int Sector = 512;

    /// <summary>
    /// After the apparent end of the log, this many bytes are searched for later records, which would prove that the log is
    /// damaged. A longer search would noticeably delay every start.
    /// </summary>
    private const int SearchLength = 1024 * 1024;

    private readonly long _length = file.Length;
    private readonly byte[] _window = GC.AllocateUninitializedArray<byte>(256 * 1024);
    private long _windowStart;
    private int _windowLength;

    /// <summary>The offset of the next record. At the end of the log, this is where the next record will be written.</summary>
    public long Offset { get; private set; } = start;

    /// <summary>
    /// The offset of the last checksum record read so far; 0 if there was none. Such a record begins each batch of records that
    /// are synced together. After a restart it is unknown whether the sync of the log's last batch succeeded.
    /// </summary>
    public long LastBatch { get; private set; }

    /// <summary>The running checksum of all data read so far.</summary>
    public uint Checksum { get; private set; } = checksum;

    /// <summary>Reads the next record. Returns false at the end of the log.</summary>
    public bool TryRead(out WalRecordType type, out ReadOnlyMemory<byte> data)
    {
        type = default;
        data = default;
        if (Offset == _length)
        {
            return false;
        }

        Span<byte> header = stackalloc byte[FrameHeader];
        if (Read(Offset, header) < FrameHeader)
        {
            throw Torn("the file ends inside the length of a record");
        }

        ulong field = BinaryPrimitives.ReadUInt64LittleEndian(header);
        if (field == 0)
        {
            return FindLaterBatch(SearchLength) is { } later
                ? throw Damaged($"no record, but records that were synced later follow at offset {later}")
                : false;
        }

        long size = (long)(field & 0x00ff_ffff_ffff_ffff);
        int padding = (field >> 63) != 0 ? (int)(field >> 56) & 7 : 0;
        if ((size + padding) % FrameHeader != 0)
        {
            // Every record is padded to a multiple of eight bytes, so this length is wrong. A crash cannot leave half of a length
            // on the disk, because its eight bytes are in one sector. So this is damage.
            throw Damaged($"the length of a record is malformed ({field:x16})");
        }

        if (size > _length - Offset - FrameHeader - padding)
        {
            throw Torn($"a record of {size} bytes does not fit into the file of {_length} bytes");
        }

        var record = new byte[size + padding];
        Read(Offset + FrameHeader, record);
        string? fault = Decode(record.AsMemory(0, (int)size), out type, out uint expected, out data);
        if (fault is null)
        {
            fault = Check(type, expected, data.Span);
        }

        if (fault is not null)
        {
            throw isLast && IsTorn(record) ? Torn(fault) : Damaged(fault);
        }

        if (type == WalRecordType.Checksum)
        {
            LastBatch = Offset;
        }

        Offset += FrameHeader + record.Length;
        return true;
    }

    /// <summary>Reads through a buffer, because a system call for each small record would be slow.</summary>
    private int Read(long offset, Span<byte> target)
    {
        if (target.Length > _window.Length)
        {
            return ReadFile(offset, target);
        }

        if (offset < _windowStart || offset + target.Length > _windowStart + _windowLength)
        {
            _windowStart = offset;
            _windowLength = ReadFile(offset, _window);
        }

        ReadOnlySpan<byte> found = _window.AsSpan((int)(offset - _windowStart),
            Math.Min(target.Length, _windowLength - (int)(offset - _windowStart)));
        found.CopyTo(target);
        return found.Length;
    }

    private int ReadFile(long offset, Span<byte> target)
    {
        try
        {
            return file.Read(offset, target);
        }
        catch (IOException error)
        {
            throw new WalException($"the log cannot be read: {error.Message}: "
                + $"{file.Path} between offset {offset} and {offset + target.Length}", error);
        }
    }

    private string? Check(WalRecordType type, uint expected, ReadOnlySpan<byte> data)
    {
        if (type == WalRecordType.Checksum)
        {
            if (Checksum != 0 && Checksum != expected)
            {
                return $"walpb: crc mismatch (expected {expected:x8}, computed {Checksum:x8})";
            }

            Checksum = expected;
            return null;
        }

        uint computed = Crc32C.Update(Checksum, data);
        if (computed != expected)
        {
            return $"walpb: crc mismatch (expected {expected:x8}, computed {computed:x8})";
        }

        Checksum = computed;
        return null;
    }

    /// <summary>
    /// Whether an invalid record looks as if a crash had interrupted its write: its bytes in at least one sector are all zeros,
    /// as they were before the write.
    /// </summary>
    private bool IsTorn(ReadOnlySpan<byte> record)
    {
        long position = Offset + FrameHeader;
        while (record.Length > 0)
        {
            int chunk = (int)Math.Min(record.Length, Sector - (position % Sector));
            if (!record[..chunk].ContainsAnyExcept((byte)0))
            {
                return true;
            }

            record = record[chunk..];
            position += chunk;
        }

        return false;
    }

    /// <summary>
    /// Returns the exception for an incomplete record. If a batch that was synced later follows the record, the record was
    /// complete once, so the log is damaged. Otherwise a crash interrupted the write, and the record can be removed.
    /// </summary>
    private WalException Torn(string what) => FindLaterBatch(int.MaxValue) is { } later
        ? Damaged($"{what}, but records that were synced later follow at offset {later}")
        : new WalTornException($"unexpected EOF: {what}: {file.Path} at offset {Offset}", Offset);

    private WalException Damaged(string what) => new($"{what}: {file.Path} at offset {Offset}");

    /// <summary>
    /// Finds the next batch after the current offset: a checksum record, and after it a record whose checksum continues that one.
    /// Every synced batch begins with a checksum record.
    /// </summary>
    private long? FindLaterBatch(int searched)
    {
        int length = (int)Math.Clamp(_length - Offset - FrameHeader, 0, searched);

        // Only a start needs this buffer, so a pool would keep it for nothing.
        byte[] buffer = GC.AllocateUninitializedArray<byte>(length);
        return Offset + FindBatch(buffer.AsMemory(0, ReadFile(Offset + FrameHeader, buffer)));
    }

    private static int? FindBatch(ReadOnlyMemory<byte> rest)
    {
        ReadOnlySpan<byte> start = [0x08, (byte)WalRecordType.Checksum, 0x10];
        for (int position = FrameHeader; position < rest.Length; position++)
        {
            int next = rest.Span[position..].IndexOf(start);
            if (next < 0)
            {
                break;
            }

            position += next;
            if (position % FrameHeader == 0 && TryFrame(rest, position - FrameHeader, out next, out WalRecordType type,
                out uint checksum, out _)
                && type == WalRecordType.Checksum
                && TryFrame(rest, next, out _, out _, out uint following, out ReadOnlyMemory<byte> data)
                && data.Length > 0 && Crc32C.Update(checksum, data.Span) == following)
            {
                return position;
            }
        }

        return null;
    }

    /// <summary>Tries to decode a frame at an offset. Returns false if there is none.</summary>
    private static bool TryFrame(
        ReadOnlyMemory<byte> bytes, int offset, out int next, out WalRecordType type, out uint checksum,
            out ReadOnlyMemory<byte> data)
    {
        next = 0;
        type = default;
        checksum = 0;
        data = default;
        if (offset + FrameHeader > bytes.Length)
        {
            return false;
        }

        ulong field = BinaryPrimitives.ReadUInt64LittleEndian(bytes.Span[offset..]);
        long size = (long)(field & 0x00ff_ffff_ffff_ffff);
        int padding = (field >> 63) != 0 ? (int)(field >> 56) & 7 : 0;
        if (size == 0 || size + padding > bytes.Length - offset - FrameHeader)
        {
            return false;
        }

        next = offset + FrameHeader + (int)size + padding;
        return Decode(bytes.Slice(offset + FrameHeader, (int)size), out type, out checksum, out data) is null;
    }

    private static string? Decode(ReadOnlyMemory<byte> record, out WalRecordType type, out uint checksum,
        out ReadOnlyMemory<byte> data)
    {
        type = default;
        checksum = 0;
        data = default;
        int position = 0;
        ReadOnlySpan<byte> span = record.Span;
        while (position < span.Length)
        {
            if (!Varint.TryRead(span, ref position, out ulong tag) || (tag & 7) is not (0 or 1 or 2 or 5)
                || !TryValue(span, ref position, tag, out ulong value))
            {
                return "proto: a record of the log is malformed";
            }

            switch (tag)
            {
                case 0x08: type = (WalRecordType)value; break;
                case 0x10: checksum = (uint)value; break;
                case 0x1a: data = record.Slice(position - (int)value, (int)value); break;
            }
        }

        return null;
    }

    /// <summary>
    /// Skips the value of a protobuf field. For a number, <paramref name="value"/> is the number. For bytes, it is their length,
    /// and they end at the new position.
    /// </summary>
    private static bool TryValue(ReadOnlySpan<byte> span, ref int position, ulong tag, out ulong value)
    {
        value = 0;
        switch (tag & 7)
        {
            case 0:
                return Varint.TryRead(span, ref position, out value);
            case 2 when !Varint.TryRead(span, ref position, out value):
                return false;
            case 1:
                value = 8;
                break;
            case 5:
                value = 4;
                break;
        }

        if (value > (ulong)(span.Length - position))
        {
            return false;
        }

        position += (int)value;
        return true;
    }
}
