using System.Buffers.Binary;
using System.Security.Cryptography;
using Google.Protobuf;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Archive;

/// <summary>Reads and writes files of records (records.proto).</summary>
internal static class RecordFile
{
    private static ReadOnlySpan<byte> FirstLine => "quorate backup 1\n"u8;

    /// <summary>Adds a record to what <see cref="Write(IBackupStore, string, Stream)"/> takes.</summary>
    public static void Append(Stream records, Record record)
    {
        Span<byte> size = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(size, record.CalculateSize());
        records.Write(size);
        record.WriteTo(records);
    }

    /// <summary>Writes a file, and returns when it is durable.</summary>
    public static void Write(IBackupStore store, string name, Stream records)
    {
        using NewFile file = store.Create(name);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        file.Write(FirstLine);
        hash.AppendData(FirstLine);
        var part = new byte[1 << 16];
        records.Position = 0;
        while (records.Read(part) is > 0 and int count)
        {
            file.Write(part.AsSpan(0, count));
            hash.AppendData(part, 0, count);
        }

        file.Write(hash.GetHashAndReset());
        file.Complete();
    }

    /// <summary>Writes a small file, whose records all have one time.</summary>
    public static void Write(IBackupStore store, string name, Stamp time, FileHead head, params ReadOnlySpan<Record> others)
    {
        using var records = new MemoryStream();
        foreach (Record record in (Record[])[new Record { Head = head }, .. others])
        {
            Append(records, time.Mark(record));
        }

        Write(store, name, records);
    }

    /// <summary>
    /// Reads all records, one at a time, and disposes the file. The checksum is compared after the last one, so nothing that is
    /// made from them counts before the enumeration has ended.
    /// </summary>
    /// <exception cref="DamagedBackupException">The file is not what was written.</exception>
    /// <exception cref="BackupException">It is intact, but has a kind of record that this version does not know.</exception>
    public static IEnumerable<Record> Read(Stream file, string path)
    {
        using var content = new HashedReader(file, path);
        var buffer = new byte[1024];
        if (!Fill(content, ref buffer, FirstLine.Length) || !buffer.AsSpan().StartsWith(FirstLine))
        {
            throw new DamagedBackupException(path, "it is not a backup file that this version recognizes");
        }

        bool hasUnknown = false;
        while (content.ReadAtLeast(buffer.AsSpan(0, sizeof(int)), sizeof(int), throwOnEndOfStream: false) is > 0 and int count)
        {
            int size = count == sizeof(int) ? BinaryPrimitives.ReadInt32LittleEndian(buffer) : -1;
            Record record = (size >= 0 && Fill(content, ref buffer, size) ? Parse(buffer.AsSpan(0, size)) : null)
                ?? throw new DamagedBackupException(path, "it contains an invalid record");
            hasUnknown |= record.ContentCase == Record.ContentOneofCase.None;
            yield return record;
        }

        if (hasUnknown)
        {
            throw new BackupException($"this version cannot read all of {path}. Use the newer etcdutl that wrote the file");
        }
    }

    /// <summary>The buffer grows only with what is read, since a damaged length may be huge.</summary>
    private static bool Fill(Stream content, ref byte[] buffer, int size)
    {
        for (int done = 0; done < size;)
        {
            if (done == buffer.Length)
            {
                Array.Resize(ref buffer, (int)Math.Min(2L * done, Array.MaxLength));
            }

            int count = content.Read(buffer.AsSpan(done..Math.Min(size, buffer.Length)));
            if (count == 0)
            {
                return false;
            }

            done += count;
        }

        return true;
    }

    private static Record? Parse(ReadOnlySpan<byte> bytes)
    {
        try
        {
            Record record = Record.Parser.ParseFrom(bytes);
            bool lacksKey = record.Changes is { Events: var events }
                && (events.Count == 0 || events.Any(each => each.Kv is null));
            return lacksKey || record.Accounts is { Description: null } ? null : record;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
