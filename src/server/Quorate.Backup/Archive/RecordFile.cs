using System.Buffers.Binary;
using System.Security.Cryptography;
using Google.Protobuf;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Archive;

/// <summary>Reads and writes files of records (records.proto).</summary>
internal static class RecordFile
{
    /// <summary>
    /// A record above this size in bytes is read by <c>RecordOutlineReader</c> if the caller does not need the cluster's data.
    /// A smaller record is quicker to parse whole.
    /// </summary>
    private const int LargeRecord = 1 << 16;

    private static ReadOnlySpan<byte> FirstLine => "quorate backup 1\n"u8;

    /// <summary>Appends a record, preceded by its length, to a stream that <c>Write</c> later stores as a file.</summary>
    /// <param name="accountRows">Encoded <see cref="Accounts"/>, which a parser merges into those of the record.</param>
    public static void Append(Stream records, Record record, Stream? accountRows = null)
    {
        int rows = checked((int)(accountRows?.Length ?? 0));
        int header = CodedOutputStream.ComputeTagSize(Record.AccountsFieldNumber) + CodedOutputStream.ComputeLengthSize(rows);
        using var output = new CodedOutputStream(records, leaveOpen: true);
        output.WriteSFixed32(checked(record.CalculateSize() + (accountRows is null ? 0 : header + rows)));
        record.WriteTo(output);
        if (accountRows is not null)
        {
            output.WriteTag(Record.AccountsFieldNumber, WireFormat.WireType.LengthDelimited);
            output.WriteLength(rows);
            output.Flush();
            accountRows.Position = 0;
            accountRows.CopyTo(records);
        }
    }

    /// <summary>
    /// Stores the records that <c>Append</c> has written to a stream as a file, and returns when that file is durable.
    /// </summary>
    public static void Write(IBackupStore store, string name, Stream records)
    {
        records.Position = 0;
        Write(store, name, records.CopyTo);
    }

    /// <summary>Writes a file with a header record and the given other records, all stamped with the same time.</summary>
    public static void Write(IBackupStore store, string name, BackupTime time, FileHead head, params Record[] others) =>
        Write(store, name, file => Array.ForEach([new Record { Head = head }, .. others], each => Append(file, time.Mark(each))));

    /// <summary>
    /// Reads all records, one at a time, and disposes the file. The checksum is compared only after the last record, so the
    /// caller must not rely on any record before the enumeration has ended.
    /// </summary>
    /// <param name="needsData">
    /// Whether the caller needs changes, users and roles. If false, large records have empty placeholders for them.
    /// </param>
    /// <exception cref="DamagedBackupException">The file is not what was written.</exception>
    /// <exception cref="BackupException">
    /// The file is intact, but has a kind of record that this version does not know.
    /// </exception>
    public static IEnumerable<Record> Read(Stream file, string path, bool needsData = true)
    {
        using var content = new HashCheckingStream(file, path);
        var buffer = new byte[1024];
        if (!Fill(content, ref buffer, FirstLine.Length) || !buffer.AsSpan().StartsWith(FirstLine))
        {
            throw new DamagedBackupException(path, "it is not a backup file that this version recognizes");
        }

        bool hasUnknown = false;
        while (content.ReadAtLeast(buffer.AsSpan(0, sizeof(int)), sizeof(int), throwOnEndOfStream: false) is > 0 and int count)
        {
            int size = count == sizeof(int) ? BinaryPrimitives.ReadInt32LittleEndian(buffer) : -1;
            Record record = size switch
            {
                > LargeRecord when !needsData => RecordOutlineReader.Read(content, size) is { } outline ? Parse(outline) : null,
                >= 0 when Fill(content, ref buffer, size) => Parse(buffer.AsSpan(0, size)),
                _ => null,
            } ?? throw new DamagedBackupException(path, "it contains an invalid record");
            hasUnknown |= record.ContentCase == Record.ContentOneofCase.None;
            yield return record;
        }

        if (hasUnknown)
        {
            throw new BackupException($"this version cannot read all of {path}. Use the newer etcdutl that wrote the file");
        }
    }

    private static void Write(IBackupStore store, string name, Action<Stream> writeRecords)
    {
        using AtomicFileWriter file = store.Create(name);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        using var content = new HashedWriter(file, hash);
        content.Write(FirstLine);
        writeRecords(content);
        file.Write(hash.GetHashAndReset());
        file.Complete();
    }

    /// <summary>
    /// Reads a number of bytes into the buffer, and returns false if the file ends first. The buffer grows only as bytes arrive,
    /// because a damaged length may be huge.
    /// </summary>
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

    private sealed class HashedWriter(AtomicFileWriter file, IncrementalHash hash) : WriteOnlyStream
    {
        public override void Write(ReadOnlySpan<byte> buffer)
        {
            file.Write(buffer);
            hash.AppendData(buffer);
        }
    }
}
