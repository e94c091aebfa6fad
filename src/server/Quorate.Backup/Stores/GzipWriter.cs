using System.IO.Compression;
using System.Security.Cryptography;

namespace Quorate.Backup.Stores;

/// <summary>Compresses a new file, and ends it with a <see cref="GzipTrailer"/>.</summary>
internal sealed class GzipWriter : AtomicFileWriter
{
    /// <summary>The fastest level that adapts its codes to the data; level 1 makes random data larger.</summary>
    private const int Level = 2;

    private readonly AtomicFileWriter _file;
    private readonly HashedOutput _output;
    private readonly GZipStream _gzip;

    public GzipWriter(AtomicFileWriter file)
    {
        (_file, _output) = (file, new HashedOutput(file));
        _gzip = new GZipStream(_output, new ZLibCompressionOptions { CompressionLevel = Level }, leaveOpen: true);
    }

    public override void Write(ReadOnlySpan<byte> buffer) => _gzip.Write(buffer);

    public override void Complete()
    {
        _gzip.Dispose();
        _file.Write(GzipTrailer.For(_output.Hash));
        _file.Complete();
    }

    protected override void Dispose(bool disposing)
    {
        _output.Discards = true;
        _gzip.Dispose();
        _output.Hash.Dispose();
        _file.Dispose();
        base.Dispose(disposing);
    }

    private sealed class HashedOutput(Stream file) : WriteOnlyStream
    {
        public IncrementalHash Hash { get; } = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);

        /// <summary>
        /// Whether further output is dropped. <c>GzipWriter.Dispose</c> sets it first, because disposing the compressor of an
        /// abandoned file would still write its last bytes.
        /// </summary>
        public bool Discards { get; set; }

        public override void Write(ReadOnlySpan<byte> buffer)
        {
            if (!Discards)
            {
                Hash.AppendData(buffer);
                file.Write(buffer);
            }
        }
    }
}
