using System.Diagnostics;
using System.Globalization;
using Quorate.Protocol.Wire;
using Quorate.Raft.Messages;
using Quorate.Storage.Files;

namespace Quorate.Storage.Wal;

/// <summary>
/// A member's snapshot files, which are next to its database (spec 05 §1, §3). "TERM-INDEX.snap" has the metadata of a raft
/// snapshot. "INDEX.snap.db" is a database that was received from a leader.
/// </summary>
internal sealed class SnapshotFiles(IFileSystem files, string directory)
{
    /// <summary>
    /// The prefix of the file name of a partly received database that is kept across restarts, so that its transfer can continue.
    /// It begins with "db.tmp" so that Go etcd, if it takes over the directory, deletes the file.
    /// </summary>
    public const string StagedPrefix = "db.tmp.staged-";

    private const string Suffix = ".snap";
    private const string DatabaseSuffix = ".snap.db";

    public string Directory => directory;

    /// <summary>
    /// Writes a snapshot file and makes it durable. This must happen before the write-ahead log records the snapshot.
    /// </summary>
    /// <returns>The part of the time that was spent on encoding.</returns>
    public TimeSpan Save(Snapshot snapshot)
    {
        long start = Stopwatch.GetTimestamp();
        byte[] data = RaftWire.Encode(snapshot);

        // The file is a protobuf message (snappb.snapshot): field 1 is the checksum, field 2 the data.
        uint checksum = Crc32C.Update(0, data);
        Span<byte> header = stackalloc byte[2 * (1 + Varint.MaxSize)];
        int size = 0;
        header[size++] = 0x08;
        size += Varint.Write(header[size..], checksum);
        header[size++] = 0x12;
        size += Varint.Write(header[size..], (uint)data.Length);
        byte[] content = [.. header[..size], .. data];
        TimeSpan encoding = Stopwatch.GetElapsedTime(start);
        string path = PathOf(snapshot.Metadata.Term, snapshot.Metadata.Index);
        using (IFile file = files.Open(path, OpenMode.Create))
        {
            file.SetLength(0);
            file.Write(0, content);
            file.Sync();
        }

        files.SyncDirectory(directory);
        return encoding;
    }

    /// <summary>
    /// Loads the newest snapshot whose term and index the write-ahead log has recorded; null if there is none. Renames damaged
    /// files that it finds by appending ".broken", and skips those that it cannot read.
    /// </summary>
    public Snapshot? LoadNewest(IReadOnlyCollection<WalSnapshot> recorded)
    {
        foreach (string name in files.List(directory).Where(name => name.EndsWith(Suffix, StringComparison.Ordinal)).Reverse())
        {
            string path = $"{directory}/{name}";
            try
            {
                Snapshot snapshot = Load(path);
                if (recorded.Any(record => record.Index == snapshot.Metadata.Index && record.Term == snapshot.Metadata.Term))
                {
                    return snapshot;
                }
            }
            catch (StorageException error) when (error.InnerException is IOException)
            {
                // The file could not be read, for example because it belongs to another user. It may be intact, so do not rename
                // it.
            }
            catch (StorageException)
            {
                files.Move(path, path + ".broken");
            }
        }

        return null;
    }

    /// <summary>Loads a snapshot file. Throws <see cref="StorageException"/> if it is unreadable, empty or damaged.</summary>
    public Snapshot Load(string path)
    {
        byte[] content = ReadAll(path);
        try
        {
            (uint checksum, ReadOnlyMemory<byte> data) = Decode(content);
            if (data.Length == 0 || checksum == 0)
            {
                throw new StorageException($"snap: empty snapshot: {path}");
            }

            uint computed = Crc32C.Update(0, data.Span);
            return computed == checksum
                ? RaftWire.DecodeSnapshot(data)
                : throw new StorageException($"snap: crc mismatch (expected {checksum:x8}, computed {computed:x8}): {path}");
        }
        catch (FormatException error)
        {
            throw new StorageException($"snap: {error.Message}: {path}", error);
        }
    }

    /// <summary>The path for a database that is received with a snapshot at an index.</summary>
    public string DatabasePathOf(ulong index) => $"{directory}/{index:x16}{DatabaseSuffix}";

    /// <summary>Deletes received databases whose index is below the given one (spec 05 §2.9).</summary>
    public void RemoveDatabasesBefore(ulong index)
    {
        foreach (string name in files.List(directory))
        {
            if (name.EndsWith(DatabaseSuffix, StringComparison.Ordinal)
                && ulong.TryParse(name.AsSpan(0, name.Length - DatabaseSuffix.Length), NumberStyles.AllowHexSpecifier,
                CultureInfo.InvariantCulture,
                    out ulong of)
                && of < index)
            {
                files.Delete($"{directory}/{name}");
            }
        }
    }

    /// <summary>
    /// Deletes temporary files of interrupted transfers and defragmentations (spec 05 §1, §12.3). It keeps the disk space reserve
    /// and partly received databases whose transfer can continue, although their names begin with "db.tmp" too.
    /// </summary>
    public void RemoveLeftovers()
    {
        foreach (string name in files.List(directory))
        {
            if (name.StartsWith("tmp", StringComparison.Ordinal) || (name.StartsWith("db.tmp", StringComparison.Ordinal)
                && name != DiskSpaceReserve.ReserveName && !name.StartsWith(StagedPrefix, StringComparison.Ordinal)))
            {
                files.Delete($"{directory}/{name}");
            }
        }
    }

    /// <summary>
    /// Deletes the oldest files, so that at most <paramref name="keep"/> of each kind (".snap" and ".snap.db") remain
    /// (spec 05 §1.1). Returns the paths of the deleted files.
    /// </summary>
    public IReadOnlyList<string> Purge(int keep)
    {
        var purged = new List<string>();
        foreach (string suffix in (string[])[Suffix, DatabaseSuffix])
        {
            List<string> names = [.. files.List(directory).Where(name => name.EndsWith(suffix, StringComparison.Ordinal))];
            foreach (string name in names.Take(Math.Max(names.Count - keep, 0)))
            {
                files.Delete($"{directory}/{name}");
                purged.Add($"{directory}/{name}");
            }
        }

        return purged;
    }

    internal string PathOf(ulong term, ulong index) => $"{directory}/{term:x16}-{index:x16}{Suffix}";

    private byte[] ReadAll(string path)
    {
        try
        {
            using IFile file = files.Open(path, OpenMode.Read);
            var content = new byte[file.Length];
            file.Read(0, content);
            return content;
        }
        catch (IOException error)
        {
            throw new StorageException($"snap: {error.Message}: {path}", error);
        }
    }

    private static (uint Checksum, ReadOnlyMemory<byte> Data) Decode(byte[] content)
    {
        uint checksum = 0;
        ReadOnlyMemory<byte> data = default;
        int position = 0;
        while (position < content.Length)
        {
            byte tag = content[position++];
            if (!Varint.TryRead(content, ref position, out ulong value))
            {
                throw new FormatException($"malformed at offset {position}");
            }

            switch (tag)
            {
                case 0x08:
                    checksum = (uint)value;
                    break;
                case 0x12 when value <= (ulong)(content.Length - position):
                    data = content.AsMemory(position, (int)value);
                    position += (int)value;
                    break;
                default:
                    throw new FormatException($"malformed at offset {position}");
            }
        }

        return (checksum, data);
    }
}
