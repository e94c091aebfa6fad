using Quorate.Raft.Messages;
using Quorate.Storage.Files;

namespace Quorate.Storage.Wal;

/// <summary>Opening and reading a write-ahead log (spec 05 §2.7, §2.8).</summary>
internal sealed partial class WriteAheadLog
{
    /// <summary>
    /// Opens a log for reading the entries after a snapshot and for appending. Removes an incomplete last record, and keeps a
    /// copy of that segment unless disk space is low. Any other damage causes a <see cref="WalException"/> that names the file
    /// and the offset. Unless syncs are disabled, all returned content is durable.
    /// </summary>
    public static (WriteAheadLog Log, WalContents Contents) Open(IFileSystem files, string directory, WalSnapshot start,
        bool unsafeNoSync = false, long segmentLimit = SegmentSize) =>
        OpenWith(files, directory, start, added: null, unsafeNoSync, segmentLimit);

    /// <summary>Like <see cref="Open"/>, but lets the caller drop the payloads of entries while they are read.</summary>
    /// <param name="added">As for <see cref="WalContentCollector"/>. After a repair, reading restarts with a new list.</param>
    internal static (WriteAheadLog Log, WalContents Contents) OpenWith(IFileSystem files, string directory, WalSnapshot start,
        Action<List<Entry>>? added, bool unsafeNoSync, long segmentLimit = SegmentSize)
    {
        List<WalSegmentName> names = WalSegmentName.ListFrom(files, directory, start.Index);
        bool repaired = false;
        while (true)
        {
            var segments = new List<(WalSegmentName, IFile)>();
            try
            {
                foreach (WalSegmentName name in names)
                {
                    segments.Add((name, OpenLocked(files, $"{directory}/{name}")));
                }

                var reading = new WalContentCollector(start, added);
                WalSegmentReader last = reading.ReadAll(segments.ConvertAll(segment => segment.Item2), acceptTorn: false);
                IFile current = segments[^1].Item2;

                // Clear the space after the last record, or old data there could later be mistaken for records.
                long length = Math.Max(current.Length, segmentLimit);
                current.SetLength(last.Offset);
                current.Preallocate(LimitOf(files, length));
                if (!unsafeNoSync)
                {
                    if (!WalRepair.RewriteLastBatch(current, last))
                    {
                        Close(segments);
                        continue;
                    }

                    current.Sync();
                    files.SyncDirectory(directory);
                    files.SyncName(directory);
                }

                var log = new WriteAheadLog(files, directory, reading.Metadata!, segments, last.Offset, last.Checksum)
                {
                    UnsafeNoSync = unsafeNoSync,
                    SegmentLimit = segmentLimit,
                    _state = reading.State,
                    _lastIndex = Math.Max(reading.LastIndex, segments[^1].Item1.Index == 0 ? 0 : segments[^1].Item1.Index - 1),
                };
                return (log, new WalContents(reading.Metadata!, reading.State, reading.Entries, repaired));
            }
            catch (WalTornException torn) when (!repaired)
            {
                WalRepair.RemoveTornRecord(files, segments[^1].Item2, torn.Offset);
                repaired = true;
                Close(segments);
            }
            catch
            {
                Close(segments);
                throw;
            }
        }
    }

    /// <summary>Reads a log without changing or locking it. An incomplete last record is ignored.</summary>
    public static WalContents Read(IFileSystem files, string directory, WalSnapshot start)
    {
        WalContentCollector reading = Collect(files, directory, start);
        return new WalContents(reading.Metadata!, reading.State, reading.Entries, false);
    }

    /// <summary>Reads only the metadata, with which each segment begins. It does not change or lock the log.</summary>
    public static byte[] ReadMetadata(IFileSystem files, string directory)
    {
        foreach (string name in files.List(directory).Where(name => WalSegmentName.TryParse(name, out _)).TakeLast(1))
        {
            using IFile file = files.Open($"{directory}/{name}", OpenMode.Read);
            var reader = new WalSegmentReader(file, isLast: true, checksum: 0);
            while (reader.TryRead(out WalRecordType type, out ReadOnlyMemory<byte> data))
            {
                if (type == WalRecordType.Metadata)
                {
                    return data.ToArray();
                }
            }
        }

        throw new WalException($"wal: no metadata: {directory}");
    }

    /// <summary>
    /// Reads a damaged log without changing it, and skips the records whose checksums are wrong. Returns the entries after an
    /// index up to the first one that is lost. The member's last votes and entries may be missing, so it must never continue in
    /// its cluster with the result.
    /// </summary>
    /// <param name="index">The last entry whose effects are in the database.</param>
    /// <param name="term">The term of that entry; 0 if it is unknown.</param>
    /// <exception cref="WalException">No record says which member the log belongs to.</exception>
    public static WalContents Salvage(IFileSystem files, string directory, ulong index, ulong term)
    {
        var salvaging = new WalSalvage(index, term);
        ulong next = 0;
        foreach (string name in files.List(directory))
        {
            if (WalSegmentName.TryParse(name, out WalSegmentName segment))
            {
                using IFile file = files.Open($"{directory}/{name}", OpenMode.Read);
                salvaging.Read(file, followsGap: segment.Sequence != next);
                next = segment.Sequence + 1;
            }
        }

        return new WalContents(salvaging.Metadata ?? throw new WalException($"wal: no metadata: {directory}"), salvaging.State,
            salvaging.Entries, WasRepaired: false);
    }

    /// <summary>
    /// Returns the snapshots that the log records, oldest first. Leaves out snapshots after the last known commit index: a crash
    /// between writing a snapshot's record and the hard state that commits it can leave one, and it must not be used for a start
    /// (spec 05 §2.8). Until the log's first segment is deleted, the first result is the empty snapshot at index 0.
    /// </summary>
    public static IReadOnlyList<WalSnapshot> Snapshots(IFileSystem files, string directory)
    {
        WalContentCollector reading = Collect(files, directory, start: null);
        return [.. reading.Snapshots.Where(snapshot => snapshot.Index <= reading.State.Commit)];
    }

    /// <summary>
    /// Deletes the oldest segments, so that at most <paramref name="keep"/> remain, but never a segment that a member has locked
    /// (spec 05 §1.1). Returns the paths of the deleted files.
    /// </summary>
    public static IReadOnlyList<string> Purge(IFileSystem files, string directory, int keep)
    {
        var purged = new List<string>();
        List<string> names = [.. files.List(directory).Where(name => name.EndsWith(".wal", StringComparison.Ordinal))];
        for (int index = 0; index < names.Count - keep; index++)
        {
            string path = $"{directory}/{names[index]}";
            using IFile file = files.Open(path, OpenMode.ReadWrite);
            if (!file.TryLock(LockKind.Record))
            {
                break;
            }

            files.Delete(path);
            purged.Add(path);
        }

        return purged;
    }

    private static void Close(List<(WalSegmentName, IFile File)> segments) => segments.ForEach(segment => segment.File.Dispose());

    private static WalContentCollector Collect(IFileSystem files, string directory, WalSnapshot? start)
    {
        var opened = new List<IFile>();
        try
        {
            opened.AddRange(WalSegmentName.ListFrom(files, directory, start?.Index ?? 0)
                .Select(name => files.Open($"{directory}/{name}", OpenMode.Read)));
            var reading = new WalContentCollector(start);
            reading.ReadAll(opened, acceptTorn: true);
            return reading;
        }
        finally
        {
            opened.ForEach(file => file.Dispose());
        }
    }
}
