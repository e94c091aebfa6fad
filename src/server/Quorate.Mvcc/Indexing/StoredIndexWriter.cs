using System.Buffers.Binary;
using Quorate.Protocol.Wire;
using Quorate.Storage.Files;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// Writes the key index to a file, in steps, while keys change. The file has all revisions up to the one that is passed to the
/// constructor. For a key that changes in the meantime, it may have the create revision, version and lease of a later revision,
/// and it may or may not have revisions that a compaction removes. <see cref="Backing.StoredIndexFiles"/> explains why that is
/// safe.
/// </summary>
internal sealed class StoredIndexWriter : IDisposable
{
    private const int BlockSize = 512 * 1024;
    private const int SyncedAtOnce = 1024 * 1024;

    private readonly IFile _file;
    private readonly long _revision;
    private readonly Func<ReadOnlySpan<byte>, long> _leaseOf;
    private readonly IEnumerator<FoundKey> _entries;
    private byte[] _block = new byte[BlockSize + (BlockSize / 4)];
    private byte[] _key = new byte[256];
    private byte[] _previousKey = new byte[256];
    private int _length;
    private int _previousLength;
    private long _previousMain;
    private long _keys;
    private long _synced;
    private uint _checksum;

    /// <param name="file">An empty file. The writer disposes it.</param>
    public StoredIndexWriter(IFile file, UInt128 id, long revision, KeyIndex index, Func<ReadOnlySpan<byte>, long> leaseOf)
    {
        _file = file;
        _revision = revision;
        _leaseOf = leaseOf;
        _entries = index.Walk([], null).GetEnumerator();
        Span<byte> header = stackalloc byte[StoredIndexFormat.HeaderSize];
        header.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(header, StoredIndexFormat.Magic);
        BinaryPrimitives.WriteUInt32LittleEndian(header[8..], StoredIndexFormat.Version);
        BinaryPrimitives.WriteUInt128LittleEndian(header[16..], id);
        BinaryPrimitives.WriteInt64LittleEndian(header[32..], revision);
        _checksum = Crc32C.Update(0, header);
        BinaryPrimitives.WriteUInt32LittleEndian(header[StoredIndexFormat.HeaderChecksum..], _checksum);
        file.Write(0, header);
        Length = header.Length;
    }

    /// <summary>The number of bytes written so far.</summary>
    public long Length { get; private set; }

    /// <summary>Writes the next keys. Returns false when the file is complete and synced.</summary>
    public bool Step()
    {
        _length = StoredIndexFormat.FrameSize;
        _previousLength = 0;
        _previousMain = 0;
        bool more = true;
        while (_length < BlockSize && (more = _entries.MoveNext()))
        {
            Add(_entries.Current);
        }

        if (_length > StoredIndexFormat.FrameSize)
        {
            Write(_length - StoredIndexFormat.FrameSize);
        }

        if (!more)
        {
            BinaryPrimitives.WriteInt64LittleEndian(_block.AsSpan(StoredIndexFormat.FrameSize), _keys);
            _length = StoredIndexFormat.EndSize;
            Write(0);
        }

        if (!more || Length - _synced >= SyncedAtOnce)
        {
            // Sync often, so that little unsynced data piles up. A sync of the WAL also waits for earlier writes to other files,
            // and clients' writes wait for that sync.
            _file.Sync();
            _synced = Length;
        }

        return more;
    }

    public void Dispose()
    {
        _entries.Dispose();
        _file.Dispose();
    }

    private void Add(in FoundKey entry)
    {
        int count = 0;
        while (entry.RevisionAt(count)?.Main <= _revision)
        {
            count++;
        }

        if (count == 0)
        {
            // The key has no revision up to that of the file: it was created later, or a compaction has removed the older ones.
            // Leave it out. A start finds its later changes in the rows after the file's revision.
            return;
        }

        int size = entry.KeyLength;
        if (size > _key.Length)
        {
            _key = new byte[size * 2];
        }

        Span<byte> key = _key.AsSpan(0, size);
        entry.CopyKey(key);
        int shared = key.CommonPrefixLength(_previousKey.AsSpan(0, _previousLength));
        long lease = _leaseOf(key);
        Reserve(size + 64);
        Number((ulong)shared);
        Number((ulong)(size - shared));
        key[shared..].CopyTo(_block.AsSpan(_length));
        _length += size - shared;
        Number(((ulong)count * 2) + (lease != 0 ? 1UL : 0));
        Revision revision = default;
        for (int position = 0; position < count; position++)
        {
            revision = entry.RevisionAt(position)!.Value;
            Reserve(32);
            Number(StoredIndexFormat.ZigZag(revision.Main - _previousMain));
            Number(((ulong)revision.Sub * 2) + (revision.IsTombstone ? 1UL : 0));
            _previousMain = revision.Main;
        }

        Reserve(32);
        if (!revision.IsTombstone)
        {
            Number(StoredIndexFormat.ZigZag(_previousMain - entry.Created));
            Number((ulong)entry.Version);
        }

        if (lease != 0)
        {
            Number((ulong)lease);
        }

        _keys++;
        (_key, _previousKey, _previousLength) = (_previousKey, _key, size);
    }

    private void Write(int length)
    {
        _checksum = Crc32C.Update(_checksum, _block.AsSpan(StoredIndexFormat.FrameSize, _length - StoredIndexFormat.FrameSize));
        BinaryPrimitives.WriteInt32LittleEndian(_block, length);
        BinaryPrimitives.WriteUInt32LittleEndian(_block.AsSpan(4), _checksum);
        _file.Write(Length, _block.AsSpan(0, _length));
        Length += _length;
    }

    private void Reserve(int size)
    {
        if (_length + size > _block.Length)
        {
            Array.Resize(ref _block, Math.Max(_length + size, _block.Length * 2));
        }
    }

    private void Number(ulong value) => _length += Varint.Write(_block.AsSpan(_length), value);
}
