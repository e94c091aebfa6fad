using System.Buffers.Binary;
using Quorate.Protocol.Wire;
using Quorate.Raft.Messages;
using Quorate.Storage.Files;

namespace Quorate.Storage.Wal;

/// <summary>Collects what is left of a damaged log; see <see cref="WriteAheadLog.Salvage"/>.</summary>
internal sealed class WalSalvage(ulong applied, ulong appliedTerm)
{
    private const int Alignment = 8;
    private const int SearchedAtOnce = 64 * 1024;

    /// <summary>
    /// The length in bytes of a record's head, which reaches to the end of its checksum: the length of the frame, and the fields
    /// for the type and the checksum with their tags.
    /// </summary>
    private const int HeadLength = 16;

    /// <summary>Whether records may have been skipped since the last entry that was taken.</summary>
    private bool _hasGap;

    public byte[]? Metadata { get; private set; }

    public HardState State { get; private set; }

    public List<Entry> Entries { get; } = [];

    public void Read(IFile segment, bool followsGap)
    {
        _hasGap |= followsGap;
        for (var reader = new WalSegmentReader(segment, isLast: false, checksum: 0); reader is not null;)
        {
            while (TryTake(reader))
            {
            }

            _hasGap |= reader.Offset < segment.Length;
            reader = Resume(segment, reader.Offset);
        }
    }

    /// <summary>
    /// Finds the next record head from an offset on, and returns a reader for what follows that record. A head has the
    /// running checksum, so the next record can be verified even if the data between them is damaged.
    /// </summary>
    private WalSegmentReader? Resume(IFile segment, long from)
    {
        var window = new byte[SearchedAtOnce + HeadLength];
        for (long start = from; start < segment.Length; start += SearchedAtOnce)
        {
            int count = segment.Read(start, window);
            for (int offset = 0; offset < SearchedAtOnce && offset + HeadLength <= count; offset += Alignment)
            {
                if (ReadHead(window.AsSpan(offset, HeadLength)) is (long length, uint checksum)
                    && start + offset + length < segment.Length
                    && new WalSegmentReader(segment, isLast: false, checksum, start + offset + length) is var reader
                    && TryTake(reader))
                {
                    return reader;
                }
            }
        }

        return null;
    }

    /// <summary>
    /// Returns the length in bytes of a record with its frame header and padding, and its checksum. Returns null if the bytes do
    /// not look like the beginning of a record.
    /// </summary>
    private static (long Length, uint Checksum)? ReadHead(ReadOnlySpan<byte> head)
    {
        if (head[Alignment..] is not [0x08, _, 0x10, .. var varint])
        {
            return null;
        }

        // Append a zero, which terminates the varint even if its last byte is damaged, so that reading cannot fail. Verifying the
        // next record then shows whether the checksum is right.
        int position = 0;
        _ = Varint.TryRead([.. varint, 0], ref position, out ulong checksum);
        long size = BinaryPrimitives.ReadInt64LittleEndian(head) & 0x00ff_ffff_ffff_ffff;
        return (Alignment + ((size + Alignment - 1) / Alignment * Alignment), (uint)checksum);
    }

    private bool TryTake(WalSegmentReader reader)
    {
        try
        {
            if (!reader.TryRead(out WalRecordType type, out ReadOnlyMemory<byte> data))
            {
                return false;
            }

            Take(type, data);
            return true;
        }
        catch (Exception error) when (error is WalException or FormatException)
        {
            return false;
        }
    }

    private void Take(WalRecordType type, ReadOnlyMemory<byte> data)
    {
        switch (type)
        {
            case WalRecordType.Metadata:
                Metadata ??= data.ToArray();
                break;
            case WalRecordType.State:
                State = RaftWire.DecodeHardState(data);
                break;
            case WalRecordType.Entry:
                Take(RaftWire.DecodeEntry(data));
                break;
        }
    }

    private void Take(Entry entry)
    {
        // Drop this entry if the database has applied its index already, or if its term is older than the database's, which means
        // that it belongs to a log that a snapshot has replaced. In both cases the entries collected before it are obsolete too.
        if (entry.Index <= applied || entry.Term < appliedTerm)
        {
            Entries.Clear();
            return;
        }

        ulong position = entry.Index - applied - 1;
        if (position > (ulong)Entries.Count)
        {
            return;
        }

        // After a gap, one of the skipped records may have replaced the preceding entry, so that the two would not belong to the
        // same log. That is impossible if both have the same term, because a leader never replaces its own entries.
        if (_hasGap && position > 0 && Entries[(int)position - 1].Term != entry.Term)
        {
            return;
        }

        _hasGap = false;
        Entries.RemoveRange((int)position, Entries.Count - (int)position);
        Entries.Add(entry);
    }
}
