using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Quorate.Protocol.Wire;
using Quorate.Storage;
using Quorate.Storage.Files;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// A key index that was loaded from a file (<see cref="StoredIndexFormat"/>) and whose checksums are right. Its keys are read in
/// order, and only once.
/// </summary>
internal sealed unsafe class StoredIndex : IDisposable
{
    private const int ReadAtOnce = 1024 * 1024;

    private byte* _content;
    private readonly long _length;
    private long _position;
    private long _blockEnd;
    private byte[] _key = new byte[256];
    private int _keyLength;
    private long _previousMain;

    private StoredIndex(byte* content, long length, UInt128 id)
    {
        _content = content;
        _length = length;
        Id = id;
        Revision = BinaryPrimitives.ReadInt64LittleEndian(At(32, sizeof(long)));
        _position = _blockEnd = StoredIndexFormat.HeaderSize;
    }

    public UInt128 Id { get; }

    /// <summary>The revision at which the index was stored.</summary>
    public long Revision { get; }

    public long Length => _length;

    /// <summary>The current key.</summary>
    public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

    /// <summary>The revisions of the current key, oldest first. There is at least one.</summary>
    public List<Revision> Revisions { get; } = [];

    /// <summary>The create revision of the newest revision; 0 for a tombstone. The same goes for the version.</summary>
    public long Created { get; private set; }

    public long Version { get; private set; }

    public long Lease { get; private set; }

    /// <summary>Loads a file. Returns null if it does not exist, has another id, or is damaged.</summary>
    public static StoredIndex? TryRead(IFileSystem files, string path, UInt128 id)
    {
        if (!files.FileExists(path))
        {
            return null;
        }

        byte* content = null;
        try
        {
            using IFile file = files.Open(path, OpenMode.Read);
            long length = file.Length;
            Span<byte> header = stackalloc byte[StoredIndexFormat.HeaderSize];
            if (length < StoredIndexFormat.HeaderSize + StoredIndexFormat.EndSize || file.Read(0, header) < header.Length
                || BinaryPrimitives.ReadUInt128LittleEndian(header[16..]) != id)
            {
                return null;
            }

            content = (byte*)NativeMemory.Alloc((nuint)length);
            for (long offset = 0, count; offset < length; offset += count)
            {
                count = file.Read(offset, new Span<byte>(content + offset, (int)Math.Min(ReadAtOnce, length - offset)));
                if (count == 0)
                {
                    return null;
                }
            }

            if (!IsWhole(content, length))
            {
                return null;
            }

            var index = new StoredIndex(content, length, id);
            content = null;
            return index;
        }
        catch (IOException)
        {
            // The start can do without the file. It only takes longer.
            return null;
        }
        finally
        {
            NativeMemory.Free(content);
        }
    }

    /// <summary>Moves to the next key. Returns false at the end.</summary>
    public bool MoveNext()
    {
        if (_position == _blockEnd)
        {
            int length = BinaryPrimitives.ReadInt32LittleEndian(At(_position, sizeof(int)));
            if (length == 0)
            {
                return false;
            }

            _position += StoredIndexFormat.FrameSize;
            _blockEnd = _position + length;
            _keyLength = 0;
            _previousMain = 0;
        }

        int shared = (int)Number(), rest = (int)Number();
        if (shared > _keyLength || shared < 0)
        {
            throw Malformed();
        }

        _keyLength = shared + rest;
        if (_keyLength > _key.Length)
        {
            Array.Resize(ref _key, _keyLength * 2);
        }

        At(_position, rest).CopyTo(_key.AsSpan(shared));
        _position += rest;
        ulong head = Number();
        Revisions.Clear();
        for (ulong left = head / 2; left > 0; left--)
        {
            _previousMain += StoredIndexFormat.UnZigZag(Number());
            ulong sub = Number();
            Revisions.Add(new Revision(_previousMain, (int)(sub / 2), (sub & 1) != 0));
        }

        if (Revisions.Count == 0)
        {
            throw Malformed();
        }

        (Created, Version) = Revisions[^1].IsTombstone
            ? (0, 0)
            : (_previousMain - StoredIndexFormat.UnZigZag(Number()), (long)Number());
        Lease = (head & 1) != 0 ? (long)Number() : 0;
        return true;
    }

    public void Dispose()
    {
        NativeMemory.Free(_content);
        _content = null;
    }

    private static bool IsWhole(byte* content, long length)
    {
        Span<byte> header = stackalloc byte[StoredIndexFormat.HeaderSize];
        new ReadOnlySpan<byte>(content, header.Length).CopyTo(header);
        uint expected = BinaryPrimitives.ReadUInt32LittleEndian(header[StoredIndexFormat.HeaderChecksum..]);
        header.Slice(StoredIndexFormat.HeaderChecksum, sizeof(uint)).Clear();
        uint checksum = Crc32C.Update(0, header);
        if (BinaryPrimitives.ReadUInt64LittleEndian(header) != StoredIndexFormat.Magic
            || BinaryPrimitives.ReadUInt32LittleEndian(header[8..]) != StoredIndexFormat.Version || checksum != expected)
        {
            return false;
        }

        long position = StoredIndexFormat.HeaderSize;
        while (length - position >= StoredIndexFormat.EndSize)
        {
            uint block = *(uint*)(content + position);
            expected = *(uint*)(content + position + 4);
            position += StoredIndexFormat.FrameSize;
            uint size = block == 0 ? StoredIndexFormat.EndSize - StoredIndexFormat.FrameSize : block;
            if (size > length - position || size > int.MaxValue)
            {
                return false;
            }

            checksum = Crc32C.Update(checksum, new ReadOnlySpan<byte>(content + position, (int)size));
            position += size;
            if (checksum != expected || block == 0)
            {
                return checksum == expected && position == length;
            }
        }

        return false;
    }

    private ReadOnlySpan<byte> At(long position, int length) => length >= 0 && length <= _length - position
        ? new ReadOnlySpan<byte>(_content + position, length)
        : throw Malformed();

    private ulong Number()
    {
        var bytes = new ReadOnlySpan<byte>(_content + _position, (int)Math.Max(_blockEnd - _position, 0));
        int length = 0;
        if (!Varint.TryRead(bytes, ref length, out ulong value))
        {
            throw Malformed();
        }

        _position += length;
        return value;
    }

    private static StorageException Malformed() => new("the stored index of keys is malformed although its checksums are right");
}
