using System.Security.Cryptography;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Archive;

/// <summary>
/// Reads a snapshot or a file of records, without the SHA-256 at its end. The read that reaches the end throws a
/// <see cref="DamagedBackupException"/> if that hash does not match the bytes before it.
/// </summary>
internal sealed class HashCheckingStream(Stream file, string path) : ReadOnlyStream
{
    private const int HashSize = SHA256.HashSizeInBytes;

    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly byte[] _buffer = new byte[1 << 16];
    private int _start;
    private int _end;

    protected override int ReadSome(Span<byte> buffer)
    {
        while (_end - _start <= HashSize)
        {
            _buffer.AsSpan(_start.._end).CopyTo(_buffer);
            (_start, _end) = (0, _end - _start);
            int read = file.Read(_buffer.AsSpan(_end));
            if (read == 0)
            {
                return _hash.GetCurrentHash().AsSpan().SequenceEqual(_buffer.AsSpan(0, _end)) ? 0
                    : throw new DamagedBackupException(path, "its checksum does not match");
            }

            _end += read;
            _hash.AppendData(_buffer, 0, Math.Max(_end - HashSize, 0));
        }

        int count = Math.Min(buffer.Length, _end - _start - HashSize);
        _buffer.AsSpan(_start, count).CopyTo(buffer);
        _start += count;
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        _hash.Dispose();
        file.Dispose();
        base.Dispose(disposing);
    }
}
