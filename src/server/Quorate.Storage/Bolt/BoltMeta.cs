using System.Buffers.Binary;

namespace Quorate.Storage.Bolt;

/// <summary>
/// The content of a meta page: where the tree of a committed state begins. A database has two of them, written in turn
/// (spec 05 §4.2).
/// </summary>
internal readonly record struct BoltMeta(int PageSize, ulong Root, ulong FreeList, ulong HighWater, ulong Transaction)
{
    public const string VersionMismatch = "version mismatch";
    public const string ChecksumError = "checksum error";

    public const ulong NoFreeList = ulong.MaxValue;
    public const int Offset = 16;
    public const int Size = 64;

    /// <summary>
    /// The size in bytes including the fields that only Quorate has: a mark that every page has a checksum, the id of a stored
    /// index, a checksum that binds the id to this meta page, and the number of free pages. Other programs leave these fields
    /// zero.
    /// </summary>
    public const int SizeWithMarks = FreeOffset + sizeof(ulong);

    private const int IdOffset = Size + sizeof(ulong);
    private const int CheckOffset = IdOffset + 16;
    private const int FreeOffset = CheckOffset + sizeof(ulong);

    private const uint Magic = 0xED0CDAED;
    private const uint Version = 2;
    private const int MinPageSize = 1024;
    private const int MaxPageSize = 1024 << 14;
    private const ulong SealedMark = 0x6465_6c61_6573_6c61;

    /// <summary>Whether every page of this state is known to end with a checksum (<see cref="PageChecksums"/>).</summary>
    public bool IsSealed { get; init; }

    /// <summary>
    /// The id of the stored index, a file next to the database that caches the key index of an earlier state; 0 for none. Other
    /// programs do not write this field, so any commit of theirs invalidates that file.
    /// </summary>
    public UInt128 StoredIndexId { get; init; }

    /// <summary>
    /// The number of pages below the high-water mark that this state does not use. It is stored only together with a
    /// <see cref="StoredIndexId"/>. Every commit frees a page, so 0 can stand for "unknown". The number serves only to compute
    /// sizes and never decides which pages are reused, so a wrong one cannot harm any data.
    /// </summary>
    public ulong FreeCount { get; init; }

    /// <summary>
    /// Decodes the bytes after the page header: bbolt's 64 bytes, and Quorate's own fields if the span includes them. If bbolt's
    /// part is not valid, returns null and sets <paramref name="fault"/> to the reason.
    /// </summary>
    public static BoltMeta? TryRead(ReadOnlySpan<byte> bytes, out string fault)
    {
        fault = "";
        if (bytes.Length < Size || BinaryPrimitives.ReadUInt32LittleEndian(bytes) != Magic)
        {
            fault = "invalid database";
            return null;
        }

        if (BinaryPrimitives.ReadUInt32LittleEndian(bytes[4..]) != Version)
        {
            fault = VersionMismatch;
            return null;
        }

        if (BinaryPrimitives.ReadUInt64LittleEndian(bytes[56..]) != Checksum(bytes[..56]))
        {
            fault = ChecksumError;
            return null;
        }

        uint pageSize = BinaryPrimitives.ReadUInt32LittleEndian(bytes[8..]);
        ulong highWater = BinaryPrimitives.ReadUInt64LittleEndian(bytes[40..]);
        if (pageSize is < MinPageSize or > MaxPageSize || !System.Numerics.BitOperations.IsPow2(pageSize)
            || highWater > int.MaxValue)
        {
            fault = $"invalid database (page size {pageSize}, high-water mark {highWater})";
            return null;
        }

        return new BoltMeta(
            (int)pageSize,
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[16..]),
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[32..]),
            highWater,
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[48..]))
        {
            IsSealed = bytes.Length >= SizeWithMarks
                && BinaryPrimitives.ReadUInt64LittleEndian(bytes[Size..])
                    == (SealedMark ^ BinaryPrimitives.ReadUInt64LittleEndian(bytes[56..])),
            StoredIndexId = bytes.Length >= SizeWithMarks
                && BinaryPrimitives.ReadUInt64LittleEndian(bytes[CheckOffset..]) == Checksum(bytes[56..CheckOffset])
                ? BinaryPrimitives.ReadUInt128LittleEndian(bytes[IdOffset..])
                : 0,
            FreeCount = bytes.Length >= SizeWithMarks
                ? Math.Min(BinaryPrimitives.ReadUInt64LittleEndian(bytes[FreeOffset..]), highWater)
                : 0,
        };
    }

    /// <summary>Encodes the meta page.</summary>
    public void WritePage(Span<byte> page, ulong id)
    {
        page.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(page, id);
        BinaryPrimitives.WriteUInt16LittleEndian(page[8..], (ushort)PageKind.Meta);
        Span<byte> meta = page.Slice(Offset, SizeWithMarks);
        BinaryPrimitives.WriteUInt32LittleEndian(meta, Magic);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[4..], Version);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[8..], (uint)PageSize);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[16..], Root);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[32..], FreeList);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[40..], HighWater);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[48..], Transaction);
        ulong checksum = Checksum(meta[..56]);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[56..], checksum);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[Size..], IsSealed ? SealedMark ^ checksum : 0);
        if (StoredIndexId != 0)
        {
            BinaryPrimitives.WriteUInt128LittleEndian(meta[IdOffset..], StoredIndexId);
            BinaryPrimitives.WriteUInt64LittleEndian(meta[CheckOffset..], Checksum(meta[56..CheckOffset]));
            BinaryPrimitives.WriteUInt64LittleEndian(meta[FreeOffset..], FreeCount);
        }
    }

    /// <summary>The 64-bit FNV-1a hash.</summary>
    private static ulong Checksum(ReadOnlySpan<byte> bytes)
    {
        ulong hash = 0xcbf29ce484222325;
        foreach (byte next in bytes)
        {
            hash = (hash ^ next) * 0x100000001b3;
        }

        return hash;
    }
}
