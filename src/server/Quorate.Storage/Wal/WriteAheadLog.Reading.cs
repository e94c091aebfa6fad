using Quorate.Raft;
using Quorate.Storage.Files;

namespace Quorate.Storage.Wal;

/// <summary>Opening and reading a write-ahead log (spec 05 §2.7, §2.8).</summary>
public sealed partial class WriteAheadLog
{
    /// <summary>
    /// Opens a log for reading the entries after a snapshot and for appending. Removes an incomplete last record, and keeps a
    /// copy of that segment. Any other damage causes a <see cref="WalException"/> that names the file and the offset. All
    /// returned content is durable.
    /// </summary>
    public static (WriteAheadLog Log, WalContents Contents) Open(IFileSystem files, string directory, WalSnapshot start,
        bool unsafeNoSync = false,
        long segmentLimit = SegmentSize)
    {
        List<WalSegmentName> names = Select(files, directory, start.Index);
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

                var reading = new Reading(start);
                WalReader last = reading.ReadAll(segments.ConvertAll(segment => segment.Item2), acceptTorn: false);
                IFile current = segments[^1].Item2;

                // Clear the space after the last record. Old data there could be mistaken for records once the log has grown up
                // to it.
                long length = Math.Max(current.Length, segmentLimit);
                current.SetLength(last.Offset);
                current.Preallocate(length);
                if (!unsafeNoSync)
                {
                    if (!RewriteLastBatch(current, last))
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
            catch (WalTornException torn) when (!repaired && !IsPlanted(Bug.TornLogIsRefused))
            {
                Repair(files, segments[^1].Item2, torn.Offset);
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
        var opened = new List<IFile>();
        try
        {
            opened.AddRange(Select(files, directory, start.Index)
                .Select(name => files.Open($"{directory}/{name}", OpenMode.Read)));
            var reading = new Reading(start);
            reading.ReadAll(opened, acceptTorn: true);
            return new WalContents(reading.Metadata!, reading.State, reading.Entries, false);
        }
        finally
        {
            opened.ForEach(file => file.Dispose());
        }
    }

    /// <summary>
    /// Returns the snapshots that the log records, oldest first. Leaves out snapshots after the last known commit index: a crash
    /// between writing the two records can leave one, and it must not be used for a start (spec 05 §2.8). The first result is the
    /// empty snapshot at index 0, with which every log begins.
    /// </summary>
    public static IReadOnlyList<WalSnapshot> Snapshots(IFileSystem files, string directory)
    {
        var opened = new List<IFile>();
        try
        {
            opened.AddRange(Select(files, directory, 0).Select(name => files.Open($"{directory}/{name}", OpenMode.Read)));
            var reading = new Reading(null);
            reading.ReadAll(opened, acceptTorn: true);
            return [.. reading.Snapshots.Where(snapshot => snapshot.Index <= reading.State.Commit)];
        }
        finally
        {
            opened.ForEach(file => file.Dispose());
        }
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

    /// <summary>
    /// Writes the last batch again, so that the next sync makes it durable. When a sync fails, Linux reports that only once and
    /// marks the pages as written. The next process then reads them from the cache, and its own syncs succeed without writing
    /// them (Rebello et al., "Can Applications Recover from fsync Failures?", 2020). Earlier batches are safe, because nothing is
    /// appended after a failed sync. Returns false if the cache has dropped such pages in the meantime; the log then has a
    /// different end and must be read again.
    /// </summary>
    private static bool RewriteLastBatch(IFile segment, WalReader read)
    {
        if (IsPlanted(Bug.LastBatchIsTrusted))
        {
            return true;
        }

        var chunk = new byte[(int)Math.Min(read.Offset - read.LastBatch, 1024 * 1024)];
        for (long offset = read.LastBatch; offset < read.Offset; offset += chunk.Length)
        {
            Span<byte> part = chunk.AsSpan(0, (int)Math.Min(chunk.Length, read.Offset - offset));
            segment.Read(offset, part);
            segment.Write(offset, part);
        }

        try
        {
            var written = new WalReader(segment, isLast: true, checksum: 0, read.LastBatch);
            while (written.Offset < read.Offset && written.TryRead(out _, out _))
            {
            }

            return written.Offset == read.Offset && written.Checksum == read.Checksum;
        }
        catch (WalException)
        {
            return false;
        }
    }

    private static void Close(List<(WalSegmentName, IFile File)> segments) => segments.ForEach(segment => segment.File.Dispose());

    private static List<WalSegmentName> Select(IFileSystem files, string directory, ulong index)
    {
        List<WalSegmentName> all = [];
        if (files.DirectoryExists(directory))
        {
            foreach (string name in files.List(directory))
            {
                if (WalSegmentName.TryParse(name, out WalSegmentName segment))
                {
                    all.Add(segment);
                }
            }
        }

        if (all.Count == 0)
        {
            throw new WalException($"wal: file not found: {directory}");
        }

        // Index 0 selects all segments, even if the first ones were deleted.
        int first = index == 0 ? 0 : all.FindLastIndex(segment => segment.Index <= index);
        if (first < 0)
        {
            throw new WalException($"wal: file not found which matches the snapshot index '{index}': {directory}");
        }

        all.RemoveRange(0, first);
        for (int i = 1; i < all.Count; i++)
        {
            if (all[i].Sequence != all[i - 1].Sequence + 1)
            {
                throw new WalException(
                    $"wal: file sequence numbers (starting from {i}) do not increase continuously: {directory}/{all[i]}");
            }
        }

        return all;
    }

    private static void Repair(IFileSystem files, IFile segment, long offset)
    {
        using (IFile copy = files.Open(segment.Path + ".broken", OpenMode.Create))
        {
            copy.SetLength(0);
            var chunk = new byte[1024 * 1024];
            for (long position = 0; ;)
            {
                int count = segment.Read(position, chunk);
                if (count == 0)
                {
                    break;
                }

                copy.Write(position, chunk.AsSpan(0, count));
                position += count;
            }

            copy.Sync();
        }

        segment.SetLength(offset);
        segment.Sync();
    }

    /// <summary>Collects the content of a log while its records are read.</summary>
    /// <param name="start">The snapshot after which entries are collected; null to collect only snapshot records.</param>
    private sealed class Reading(WalSnapshot? start)
    {
        private ulong? _termAtStart;

        public byte[]? Metadata { get; private set; }

        public HardState State { get; private set; }

        public List<Entry> Entries { get; } = [];

        public List<WalSnapshot> Snapshots { get; } = [];

        public ulong LastIndex { get; private set; }

        public WalReader ReadAll(IReadOnlyList<IFile> segments, bool acceptTorn)
        {
            WalReader? reader = null;
            for (int index = 0; index < segments.Count; index++)
            {
                bool isLast = index == segments.Count - 1;
                reader = new WalReader(segments[index], isLast, reader?.Checksum ?? 0);
                try
                {
                    while (reader.TryRead(out WalRecordType type, out ReadOnlyMemory<byte> data))
                    {
                        Handle(type, data, segments[index].Path, reader.Offset);
                    }
                }
                catch (WalTornException torn)
                {
                    if (!isLast)
                    {
                        throw new WalException(torn.Message);
                    }

                    if (!acceptTorn)
                    {
                        throw;
                    }
                }
            }

            if (Metadata is null)
            {
                throw new WalException($"wal: no metadata: {segments[0].Path}");
            }

            if (start is { Index: > 0 } wanted && !Snapshots.Any(snapshot => snapshot.Index == wanted.Index))
            {
                throw new WalException($"wal: snapshot not found: {segments[0].Path} and after it, index {wanted.Index}");
            }

            return reader!;
        }

        private void Handle(WalRecordType type, ReadOnlyMemory<byte> data, string path, long offset)
        {
            try
            {
                switch (type)
                {
                    case WalRecordType.Metadata:
                        if (Metadata is not null && !data.Span.SequenceEqual(Metadata))
                        {
                            throw new WalException($"wal: conflicting metadata found: {path} before offset {offset}");
                        }

                        Metadata = data.ToArray();
                        break;
                    case WalRecordType.Entry:
                        ReadEntry(data, path, offset);
                        break;
                    case WalRecordType.State:
                        State = RaftWire.DecodeHardState(data);
                        break;
                    case WalRecordType.Checksum:
                        break;
                    case WalRecordType.Snapshot:
                        ReadSnapshot(data, path, offset);
                        break;
                    default:
                        throw new WalException($"unexpected block type {(long)type}: {path} before offset {offset}");
                }
            }
            catch (FormatException error)
            {
                throw new WalException($"{error.Message}: {path} before offset {offset}");
            }
        }

        private void ReadEntry(ReadOnlyMemory<byte> data, string path, long offset)
        {
            Entry entry = RaftWire.DecodeEntry(data);
            LastIndex = entry.Index;
            if (start is { } at && entry.Index == at.Index)
            {
                _termAtStart = entry.Term;
            }

            if (start is not { } from)
            {
                return;
            }

            if (entry.Index <= from.Index)
            {
                // An entry replaces all later ones, even if its own index is covered by the snapshot.
                Entries.Clear();
                return;
            }

            ulong position = entry.Index - from.Index - 1;
            if (position > (ulong)Entries.Count)
            {
                throw new WalException($"wal: slice bounds out of range, snapshot[Index: {from.Index}, Term: {from.Term}], "
                    + $"current entry[Index: {entry.Index}, Term: {entry.Term}], len(ents): {Entries.Count}: "
                    + $"{path} before offset {offset}");
            }

            // An entry replaces an earlier record of the same index and all entries after it.
            Entries.RemoveRange((int)position, Entries.Count - (int)position);
            Entries.Add(entry);
        }

        private void ReadSnapshot(ReadOnlyMemory<byte> data, string path, long offset)
        {
            (ulong index, ulong term, ConfState? state) = RaftWire.DecodeSnapshotRecord(data);
            var snapshot = new WalSnapshot(index, term, state);
            if (start is { } wanted && wanted.Index == snapshot.Index && wanted.Term != snapshot.Term)
            {
                throw new WalException($"wal: snapshot mismatch: {path} before offset {offset}");
            }

            Snapshots.Add(snapshot);
            LastIndex = Math.Max(LastIndex, snapshot.Index);

            // If the entry at the snapshot's index had another term, the snapshot came from a leader and replaced the log. The
            // entries read so far are obsolete; if they came back as the end of the log, they would count in elections.
            if (start is { Index: > 0 } from && snapshot.Index == from.Index && _termAtStart != snapshot.Term)
            {
                Entries.Clear();
            }
        }
    }
}
