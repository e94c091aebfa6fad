namespace Quorate.Backup.Stores;

/// <summary>Encrypts a new file in the format of <see cref="FileCipher"/>.</summary>
internal sealed class EncryptingWriter : AtomicFileWriter
{
    private readonly AtomicFileWriter _file;
    private readonly FileCipher _cipher;
    private readonly byte[] _chunk = new byte[FileCipher.ChunkLength + FileCipher.TagLength];
    private byte[] _unwrittenHeader;
    private int _length;

    public EncryptingWriter(AtomicFileWriter file, EncryptionKey key, string name)
    {
        (_file, _unwrittenHeader) = (file, FileCipher.NewHeader(key));
        _cipher = new FileCipher(key, _unwrittenHeader, name);
    }

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            int count = Math.Min(buffer.Length, FileCipher.ChunkLength - _length);
            buffer[..count].CopyTo(_chunk.AsSpan(_length));
            buffer = buffer[count..];
            _length += count;
            if (_length == FileCipher.ChunkLength)
            {
                WriteChunk();
            }
        }
    }

    public override void Complete()
    {
        WriteChunk();
        _file.Complete();
    }

    protected override void Dispose(bool disposing)
    {
        _cipher.Dispose();
        _file.Dispose();
        base.Dispose(disposing);
    }

    private void WriteChunk()
    {
        Span<byte> chunk = _chunk.AsSpan(0, _length + FileCipher.TagLength);
        _cipher.Encrypt(chunk);
        _file.Write(_unwrittenHeader);
        _file.Write(chunk);
        (_unwrittenHeader, _length) = ([], 0);
    }
}
