using System.Buffers.Binary;
using Quorate.Fuzzing.Engine;
using Quorate.Raft.Messages;
using Quorate.Storage;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Fuzzing.Targets;

/// <summary>Fuzzes the last segment file of a write-ahead log.</summary>
internal sealed class WalTarget : Target
{
    private const string Directory = "wal";
    private const string Segment = $"{Directory}/0000000000000000-0000000000000000.wal";
    private const int SegmentLimit = 1024;

    private readonly MemoryFiles _files = new();

    public override string Name => "wal";

    public override IEnumerable<byte[]> Samples()
    {
        _files.Clear();
        WriteAheadLog log = WriteAheadLog.Create(_files, Directory, [1, 2, 3], segmentLimit: 1 << 16);
        log.Append(new HardState(1, 1, 1), [new Entry(1, 1, EntryType.ConfChange,
            RaftWire.Encode(new ConfChange(1, ConfChangeType.AddNode, 1, default)))]);
        log.Sync();
        log.Append(new HardState(1, 1, 2), [new Entry(1, 2, EntryType.Normal, new byte[600]),
            new Entry(2, 3, EntryType.Normal, new byte[] { 7, 7, 7 })]);
        log.Sync();
        log.SaveSnapshot(new WalSnapshot(2, 1, new ConfState { Voters = [1, 2], Learners = [3] }));
        log.Append(new HardState(2, 2, 3), [new Entry(2, 4, EntryType.Normal, new byte[40])]);
        log.Sync();
        byte[] content = _files.ReadAll(Segment);
        int end = content.AsSpan().LastIndexOfAnyExcept((byte)0) + 9;
        return [content[..end], content[..(end / 2)], []];
    }

    public override string Run(byte[] input)
    {
        _files.Reset(Segment, input);
        try
        {
            IReadOnlyList<WalSnapshot> snapshots = WriteAheadLog.Snapshots(_files, Directory);
            WalSnapshot start = snapshots.Count == 0 ? default : snapshots.MaxBy(snapshot => snapshot.Index);
            (WriteAheadLog log, WalContents contents) = WriteAheadLog.Open(_files, Directory, start, segmentLimit: SegmentLimit);

            // A log that opens must accept another entry, and must then contain exactly one entry more.
            ulong last = contents.Entries.Count > 0 ? contents.Entries[^1].Index : start.Index;
            log.Append(new HardState(9, 9, last), [new Entry(9, last + 1, EntryType.Normal, new byte[] { 1 })]);
            log.Sync();
            WalContents again = WriteAheadLog.Read(_files, Directory, start);
            Expect(last == ulong.MaxValue || again.Entries.Count == contents.Entries.Count + 1,
                "an accepted log changes when it grows");
            return $"{contents.WasRepaired} {snapshots.Count} {Math.Min(contents.Entries.Count, 4)} {contents.HardState.IsEmpty}";
        }
        catch (StorageException error)
        {
            return error.Message;
        }
    }

    /// <summary>Recomputes the running checksum of all records whose framing is intact.</summary>
    public override void Repair(byte[] input)
    {
        uint running = 0;
        for (int offset = 0; offset + 8 <= input.Length;)
        {
            ulong field = BinaryPrimitives.ReadUInt64LittleEndian(input.AsSpan(offset));
            long size = (long)(field & 0x00ff_ffff_ffff_ffff) + (field >> 63 != 0 ? (long)(field >> 56) & 7 : 0);
            if (size < 8 || size > input.Length - offset - 8)
            {
                return;
            }

            Span<byte> record = input.AsSpan(offset + 8, (int)size);
            offset += 8 + (int)size;
            if (record[0] != 0x08 || record[2] != 0x10 || !IsFiveByteVarint(record[3..], out int length))
            {
                continue;
            }

            int data = 3 + length;
            if (data < record.Length && record[data] == 0x1a && data + 1 < record.Length && record[data + 1] < 0x80
                && data + 2 + record[data + 1] <= record.Length)
            {
                running = Crc32C.Update(running, record.Slice(data + 2, record[data + 1]));
            }

            WritePaddedVarint(record.Slice(3, length), running);
        }
    }

    private static bool IsFiveByteVarint(ReadOnlySpan<byte> bytes, out int length)
    {
        length = 1;
        while (length <= bytes.Length && bytes[length - 1] >= 0x80)
        {
            length++;
        }

        return length == 5 && length <= bytes.Length;
    }

    private static void WritePaddedVarint(Span<byte> target, uint value)
    {
        for (int i = 0; i < target.Length; i++, value >>= 7)
        {
            target[i] = (byte)((value & 0x7f) | (i < target.Length - 1 ? 0x80u : 0));
        }
    }
}
