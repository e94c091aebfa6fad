using System.Buffers.Binary;
using System.Security.Cryptography;
using Google.Protobuf;
using Quorate.Backup.Archive.Records;

namespace Quorate.Backup.Archive;

/// <summary>Writes a file of records (records.proto). It counts only when it is complete and was moved to its place.</summary>
internal sealed class RecordWriter : IDisposable
{
    private const int Buffer = 1 << 16;

    private readonly FileStream _file;
    private IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private byte[] _record = new byte[1024];

    /// <summary>Begins a file anew, whatever is there.</summary>
    public RecordWriter(string path)
    {
        _file = BackupFiles.Create(path, Buffer);
        Append(RecordReader.FirstLine);
    }

    /// <summary>Bytes so far.</summary>
    public long Length { get; private set; }

    public void Write(Record record)
    {
        int size = record.CalculateSize(), total = size + sizeof(int);
        if (_record.Length < total)
        {
            _record = new byte[Math.Max(total, 2 * _record.Length)];
        }

        BinaryPrimitives.WriteInt32LittleEndian(_record, size);
        record.WriteTo(_record.AsSpan(sizeof(int), size));
        Append(_record.AsSpan(0, total));
    }

    /// <summary>Forgets what was written after a length.</summary>
    public void CutTo(long length)
    {
        _file.Flush();
        _file.SetLength(length);
        _file.Position = Length = 0;
        _hash.Dispose();
        _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var part = new byte[Buffer];
        while (Length < length && _file.Read(part) is > 0 and int count)
        {
            _hash.AppendData(part, 0, count);
            Length += count;
        }
    }

    /// <summary>Ends the file, and returns when it is on the disk.</summary>
    public void Complete()
    {
        _file.Write(_hash.GetHashAndReset());
        _file.Flush(flushToDisk: true);
        _file.Dispose();
    }

    public void Dispose()
    {
        _hash.Dispose();
        try
        {
            _file.Dispose();
        }
        catch (IOException)
        {
            // What a full disk does not take was not promised to anybody.
        }
    }

    private void Append(ReadOnlySpan<byte> bytes)
    {
        _file.Write(bytes);
        _hash.AppendData(bytes);
        Length += bytes.Length;
    }
}
