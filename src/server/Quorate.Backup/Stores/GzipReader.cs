using System.IO.Compression;
using System.Security.Cryptography;

namespace Quorate.Backup.Stores;

/// <summary>Decompresses a stored file, and verifies the hash in its <see cref="GzipTrailer"/> when the end is reached.</summary>
internal sealed class GzipReader : ReadOnlyStream
{
    private readonly string _path;
    private readonly CheckedInput _input;
    private readonly GZipStream _gzip;

    public GzipReader(Stream file, string path)
    {
        (_path, _input) = (path, new CheckedInput(file, path));
        _gzip = new GZipStream(_input, CompressionMode.Decompress);
    }

    protected override int ReadSome(Span<byte> buffer)
    {
        try
        {
            int count = _gzip.Read(buffer);
            if (count == 0)
            {
                _input.CopyTo(Null);
            }

            return count;
        }
        catch (InvalidDataException)
        {
            throw new DamagedBackupException(_path, "it cannot be unpacked");
        }
    }

    protected override void Dispose(bool disposing)
    {
        _gzip.Dispose();
        base.Dispose(disposing);
    }

    /// <summary>
    /// Reads the bytes before the trailer, and verifies the trailer at the end. The end is not known in advance, so it always
    /// holds back as many bytes as a trailer has.
    /// </summary>
    private sealed class CheckedInput(Stream file, string path) : ReadOnlyStream
    {
        private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        private readonly byte[] _buffer = new byte[1 << 16];
        private int _start;
        private int _end;

        protected override int ReadSome(Span<byte> buffer)
        {
            while (_end - _start <= GzipTrailer.Length)
            {
                _buffer.AsSpan(_start.._end).CopyTo(_buffer);
                (_start, _end) = (0, _end - _start);
                int read = file.Read(_buffer.AsSpan(_end));
                if (read == 0)
                {
                    return _buffer.AsSpan(0, _end).SequenceEqual(GzipTrailer.For(_hash))
                        ? 0
                        : throw new DamagedBackupException(path, "its checksum does not match");
                }

                _end += read;
            }

            Span<byte> part = _buffer.AsSpan(_start, Math.Min(buffer.Length, _end - _start - GzipTrailer.Length));
            _hash.AppendData(part);
            part.CopyTo(buffer);
            _start += part.Length;
            return part.Length;
        }

        protected override void Dispose(bool disposing)
        {
            _hash.Dispose();
            file.Dispose();
            base.Dispose(disposing);
        }
    }
}
