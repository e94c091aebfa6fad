using System.Buffers.Binary;
using System.Security.Cryptography;
using Google.Protobuf;
using Quorate.Backup.Archive.Records;

namespace Quorate.Backup.Archive;

/// <summary>Reads files of records (records.proto).</summary>
internal static class RecordReader
{
    private const int Buffer = 1 << 18;

    public static ReadOnlySpan<byte> FirstLine => "quorate backup 1\n"u8;

    /// <summary>
    /// All records of a file, one at a time. The checksum is compared before the first one is given, so that nothing is built on
    /// a damaged file.
    /// </summary>
    /// <exception cref="DamagedBackupException">The file is not what was written.</exception>
    /// <exception cref="FileNotFoundException">It is not there, or was replaced just now.</exception>
    public static IEnumerable<Record> Read(string path)
    {
        FileStream file = Open(path);
        try
        {
            CheckHash(file);
            file.Position = 0;
            return Parse(file);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>The first record alone, without a look at the checksum.</summary>
    /// <exception cref="DamagedBackupException">It cannot be read.</exception>
    public static Record ReadHead(string path) =>
        Parse(Open(path)).FirstOrDefault() is { Head: not null } head
            ? head
            : throw new DamagedBackupException(path, "it has no head");

    /// <summary>
    /// Compares the last 32 bytes of a file, a snapshot or one of records, with the SHA-256 of all before them.
    /// </summary>
    /// <exception cref="DamagedBackupException">They differ.</exception>
    public static void CheckHash(string path)
    {
        using FileStream file = Open(path);
        CheckHash(file);
    }

    private static FileStream Open(string path) =>
        new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, Buffer);

    private static void CheckHash(FileStream file)
    {
        long remaining = file.Length - SHA256.HashSizeInBytes;
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var part = new byte[Buffer];
        while (remaining > 0 && file.Read(part, 0, (int)Math.Min(part.Length, remaining)) is > 0 and int count)
        {
            hash.AppendData(part, 0, count);
            remaining -= count;
        }

        var stored = new byte[SHA256.HashSizeInBytes];
        if (remaining != 0 || file.ReadAtLeast(stored, stored.Length, throwOnEndOfStream: false) < stored.Length
            || !hash.GetHashAndReset().AsSpan().SequenceEqual(stored))
        {
            throw new DamagedBackupException(file.Name, "its checksum is another one");
        }
    }

    private static IEnumerable<Record> Parse(FileStream open)
    {
        using FileStream file = open;
        string path = file.Name;
        var record = new byte[1024];
        if (file.ReadAtLeast(record.AsSpan(0, FirstLine.Length), FirstLine.Length, throwOnEndOfStream: false) < FirstLine.Length
            || !record.AsSpan().StartsWith(FirstLine))
        {
            throw new DamagedBackupException(path, "it is no file of this version's backups");
        }

        long end = file.Length - SHA256.HashSizeInBytes;
        while (file.Position < end)
        {
            int size = file.Position + sizeof(int) <= end ? ReadSize(file, record) : -1;
            if (size < 0 || size > end - file.Position)
            {
                throw new DamagedBackupException(path, $"there is no record at {file.Position}");
            }

            if (record.Length < size)
            {
                record = new byte[Math.Max(size, 2 * record.Length)];
            }

            file.ReadExactly(record, 0, size);
            yield return Parse(path, record.AsSpan(0, size));
        }
    }

    private static int ReadSize(FileStream file, byte[] buffer)
    {
        file.ReadExactly(buffer, 0, sizeof(int));
        return BinaryPrimitives.ReadInt32LittleEndian(buffer);
    }

    private static Record Parse(string path, ReadOnlySpan<byte> bytes)
    {
        try
        {
            return Record.Parser.ParseFrom(bytes);
        }
        catch (InvalidProtocolBufferException error)
        {
            throw new DamagedBackupException(path, error.Message);
        }
    }
}
