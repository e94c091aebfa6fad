namespace Quorate.Backup.Stores;

/// <summary>Reads a file in the format of <see cref="FileCipher"/>. It returns only bytes that were found authentic.</summary>
internal sealed class DecryptingReader(Stream file, EncryptionKey key, string name, string path) : ReadOnlyStream
{
    private readonly byte[] _chunk = new byte[FileCipher.ChunkLength + FileCipher.TagLength];
    private FileCipher? _cipher;
    private Memory<byte> _unread;
    private bool _hasReadLastChunk;

    protected override int ReadSome(Span<byte> buffer)
    {
        if (_unread.IsEmpty && !_hasReadLastChunk)
        {
            ReadChunk();
        }

        int count = Math.Min(buffer.Length, _unread.Length);
        _unread.Span[..count].CopyTo(buffer);
        _unread = _unread[count..];
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        _cipher?.Dispose();
        file.Dispose();
        base.Dispose(disposing);
    }

    private FileCipher ReadHeader()
    {
        byte[] header = FileCipher.ReadHeader(file)
            ?? throw new DamagedBackupException(path, "it does not begin like an encrypted file");
        return FileCipher.IsFor(header, key)
            ? new FileCipher(key, header, name)
            : throw new DamagedBackupException(path, "it is encrypted with a different key than the rest of the backup");
    }

    private void ReadChunk()
    {
        _cipher ??= ReadHeader();
        int length = file.ReadAtLeast(_chunk, _chunk.Length, throwOnEndOfStream: false);
        if (length < FileCipher.TagLength || !_cipher.TryDecrypt(_chunk.AsSpan(0, length)))
        {
            throw new DamagedBackupException(path, "it was changed, cut short or renamed after it was encrypted");
        }

        _unread = _chunk.AsMemory(0, length - FileCipher.TagLength);
        _hasReadLastChunk = length < _chunk.Length;
    }
}
