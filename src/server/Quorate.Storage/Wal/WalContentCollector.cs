using Quorate.Raft.Messages;
using Quorate.Storage.Files;

namespace Quorate.Storage.Wal;

/// <summary>Collects the content of a log while its records are read.</summary>
/// <param name="start">The snapshot after which entries are collected; null to collect no entries.</param>
/// <param name="added">Gets the entries after each addition. It may drop their payloads, but must change nothing else.</param>
internal sealed class WalContentCollector(WalSnapshot? start, Action<List<Entry>>? added = null)
{
    private ulong? _termAtStart;

    public byte[]? Metadata { get; private set; }

    public HardState State { get; private set; }

    public List<Entry> Entries { get; } = [];

    public List<WalSnapshot> Snapshots { get; } = [];

    public ulong LastIndex { get; private set; }

    public WalSegmentReader ReadAll(IReadOnlyList<IFile> segments, bool acceptTorn)
    {
        WalSegmentReader? reader = null;
        for (int index = 0; index < segments.Count; index++)
        {
            bool isLast = index == segments.Count - 1;
            reader = new WalSegmentReader(segments[index], isLast, reader?.Checksum ?? 0);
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
            // This entry is not collected, because the snapshot covers it. But it has overwritten all entries with a higher index
            // that were written before it, so those are dropped.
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
        added?.Invoke(Entries);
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

        // If the log had no entry at the snapshot's index, or one of another term, the snapshot came from a leader and replaced
        // the log. The entries read so far are obsolete; if they came back as the end of the log, they would count in elections.
        if (start is { Index: > 0 } from && snapshot.Index == from.Index && _termAtStart != snapshot.Term)
        {
            Entries.Clear();
        }
    }
}
