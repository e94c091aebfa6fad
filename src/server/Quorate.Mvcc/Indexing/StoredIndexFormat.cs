namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The format of the file with the key index. Numbers are little-endian. A varint has seven bits per byte, lowest first.
/// <code>
/// header:  magic u64 | format u32 | checksum u32 | id 16 bytes | revision i64 | 0 u64
/// block:   length u32 | checksum u32 | keys, in order
/// end:     0 u32 | checksum u32 | number of keys i64
/// key:     bytes shared with the key before, varint | length of the rest, varint | the rest
///          | 2 * number of revisions + (has a lease), varint | revisions, oldest first
///          | if the newest is no tombstone: its main revision - create revision, signed varint | version, varint
///          | the lease, if there is one, varint
/// revision: main revision - the one before it in the block, signed varint | 2 * sub revision + (is a tombstone), varint
/// </code>
/// A frame is the length and the checksum with which a block or the end begins. Its checksum is the CRC-32C of the file up to the
/// end of that block, without the frames, so a block is valid only at its place in its file.
/// </summary>
internal static class StoredIndexFormat
{
    public const ulong Magic = 0x7865_646e_692d_6b71;
    public const uint Version = 1;
    public const int HeaderSize = 48;
    public const int FrameSize = 8;
    public const int EndSize = FrameSize + sizeof(long);

    /// <summary>The offset of the header's checksum. These four bytes count as zeros in the checksum.</summary>
    public const int HeaderChecksum = 12;

    public static ulong ZigZag(long value) => (ulong)((value << 1) ^ (value >> 63));

    public static long UnZigZag(ulong value) => (long)(value >> 1) ^ -(long)(value & 1);
}
