using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Quorate.Protocol.Wire;
using Quorate.Storage;
using Quorate.Storage.Files;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// Reads the keys of a stored index file (<see cref="StoredIndexFormat"/>) in order, after verifying all its checksums. It holds
/// one block at a time, because the whole file may be as large as the index that is built from it.
/// </summary>
internal sealed unsafe class StoredIndexReader : ISortedKeyReader, IDisposable
{
    private readonly IFile _file;

    /// <summary>The offset of the next block in the file, and the checksum of everything before that block.</summary>
    private (long Offset, uint Checksum) _next;

    /// <summary>
    /// The buffer for the current block. It is outside the managed heap, so that a damaged length field cannot exhaust the heap.
    /// </summary>
    private byte* _block;

    private int _blockLength;
    private int _position;
    private byte[] _key = new byte[256];
    private int _keyLength;
    private long _previousMain;

    private StoredIndexReader(IFile file) => _file = file;

    /// <summary>The revision at which the index was stored.</summary>
    public long Revision { get; private set; }

    public long Length { get; private set; }

    public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

    private Span<byte> Block => new(_block, _blockLength);

    /// <summary>Opens and checks a file. Returns null if it does not exist, has another id, or is damaged.</summary>
    public static StoredIndexReader? TryRead(IFileSystem files, string path, UInt128 id)
    {
        StoredIndexReader? index = null;
        try
        {
            index = files.FileExists(path) ? new StoredIndexReader(files.Open(path, OpenMode.Read)) : null;
            if (index?.TryReadHeader(id) == true)
            {
                (long, uint) first = index._next;
                while (index.ReadBlock())
                {
                }

                (index._next, index._blockLength) = (first, 0);
                return index;
            }
        }
        catch (Exception error) when (error is IOException or StorageException)
        {
            // The start can do without the file. It only takes longer.
        }

        index?.Dispose();
        return null;
    }

    public bool MoveNext()
    {
        if (_position == _blockLength && !ReadBlock())
        {
            return false;
        }

        int shared = (int)Number(), rest = (int)Number();
        if ((uint)shared > _keyLength || (uint)rest > _blockLength - _position)
        {
            throw Malformed();
        }

        _keyLength = shared + rest;
        if (_keyLength > _key.Length)
        {
            Array.Resize(ref _key, _keyLength * 2);
        }

        Block.Slice(_position, rest).CopyTo(_key.AsSpan(shared));
        _position += rest;
        return true;
    }

    public (long Created, long Version, long? Lease) Read(List<Revision> revisions)
    {
        ulong head = Number();
        int count = head >= 2 && head <= (ulong)_blockLength ? (int)(head / 2) : throw Malformed();
        LargeAllocation.GrowTo(revisions, revisions.Count + count);
        for (; count > 0; count--)
        {
            _previousMain += StoredIndexFormat.UnZigZag(Number());
            ulong sub = Number();
            revisions.Add(new Revision(_previousMain, (int)(sub / 2), (sub & 1) != 0));
        }

        (long created, long version) = revisions[^1].IsTombstone
            ? (0, 0)
            : (_previousMain - StoredIndexFormat.UnZigZag(Number()), (long)Number());
        return (created, version, (head & 1) != 0 ? (long)Number() : 0);
    }

    public void Dispose()
    {
        NativeMemory.Free(_block);
        _block = null;
        _file.Dispose();
    }

    private bool TryReadHeader(UInt128 id)
    {
        Span<byte> header = stackalloc byte[StoredIndexFormat.HeaderSize];
        ReadExactly(header);
        uint expected = BinaryPrimitives.ReadUInt32LittleEndian(header[StoredIndexFormat.HeaderChecksum..]);
        header.Slice(StoredIndexFormat.HeaderChecksum, sizeof(uint)).Clear();
        _next.Checksum = Crc32C.Update(0, header);
        (Revision, Length) = (BinaryPrimitives.ReadInt64LittleEndian(header[32..]), _file.Length);
        return _next.Checksum == expected && BinaryPrimitives.ReadUInt64LittleEndian(header) == StoredIndexFormat.Magic
            && BinaryPrimitives.ReadUInt32LittleEndian(header[8..]) == StoredIndexFormat.Version
            && BinaryPrimitives.ReadUInt128LittleEndian(header[16..]) == id;
    }

    /// <summary>Reads and checks the next block. Returns false if it is the one that ends the file.</summary>
    private bool ReadBlock()
    {
        Span<byte> frame = stackalloc byte[StoredIndexFormat.FrameSize];
        ReadExactly(frame);
        int length = BinaryPrimitives.ReadInt32LittleEndian(frame);
        if (length < 0 || length > Length - _next.Offset)
        {
            throw Malformed();
        }

        _blockLength = length == 0 ? StoredIndexFormat.EndSize - StoredIndexFormat.FrameSize : length;
        _block = (byte*)NativeMemory.Realloc(_block, (nuint)_blockLength);
        (_position, _keyLength, _previousMain) = (0, 0, 0);
        ReadExactly(Block);
        _next.Checksum = Crc32C.Update(_next.Checksum, Block);
        return _next.Checksum == BinaryPrimitives.ReadUInt32LittleEndian(frame[4..]) && (length > 0 || _next.Offset == Length)
            ? length > 0 : throw Malformed();
    }

    private void ReadExactly(Span<byte> bytes)
    {
        try
        {
            for (int count; !bytes.IsEmpty; bytes = bytes[count..])
            {
                count = _file.Read(_next.Offset, bytes);
                _next.Offset += count > 0 ? count : throw Malformed();
            }
        }
        catch (IOException error)
        {
            // Convert the error, because after a StorageException the member starts again without the stored index.
            throw new StorageException($"the stored index of keys cannot be read: {error.Message}");
        }
    }

    private ulong Number() => Varint.TryRead(Block, ref _position, out ulong value) ? value : throw Malformed();

    private static StorageException Malformed() => new("the stored index of keys is malformed");
}
