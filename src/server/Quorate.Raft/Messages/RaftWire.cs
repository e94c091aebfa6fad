using Quorate.Protocol.Wire;

namespace Quorate.Raft.Messages;

/// <summary>
/// Encodes and decodes raftpb (proto2). Messages are written as etcd 3.4 to 3.6 write them, with every scalar field present; all
/// versions from 3.4 to 3.7 read this form (spec 01 §4.1, 08 §3.1). Decoding treats an absent field as zero and skips unknown
/// fields. Malformed input causes a <see cref="FormatException"/>.
/// </summary>
internal static partial class RaftWire
{
    /// <summary>The size in bytes from which <see cref="EncodeInPieces"/> does not copy the payload of an entry.</summary>
    private const int LargePayload = 4096;

    public static byte[] Encode(Message message)
    {
        var buffer = new byte[SizeOf(message)];
        Write(buffer, message);
        return buffer;
    }

    public static byte[] Encode(in Entry entry)
    {
        var buffer = new byte[SizeOf(entry)];
        Write(buffer, entry);
        return buffer;
    }

    public static byte[] Encode(HardState state)
    {
        var buffer = new byte[3 + Varint.SizeOf(state.Term) + Varint.SizeOf(state.Vote) + Varint.SizeOf(state.Commit)];
        var writer = new Writer(buffer);
        writer.Field(1, state.Term);
        writer.Field(2, state.Vote);
        writer.Field(3, state.Commit);
        return buffer;
    }

    public static byte[] Encode(ConfState state)
    {
        var buffer = new byte[SizeOf(state)];
        var writer = new Writer(buffer);
        writer.ConfState(state);
        return buffer;
    }

    public static byte[] Encode(Snapshot snapshot)
    {
        var buffer = new byte[SizeOf(snapshot)];
        var writer = new Writer(buffer);
        writer.Snapshot(snapshot);
        return buffer;
    }

    public static byte[] Encode(ConfChange change)
    {
        var buffer = new byte[3 + Varint.SizeOf(change.Id) + Varint.SizeOf((ulong)change.Type) + Varint.SizeOf(change.NodeId)
            + BytesSize(change.Context)];
        var writer = new Writer(buffer);
        writer.Field(1, change.Id);
        writer.Field(2, (ulong)change.Type);
        writer.Field(3, change.NodeId);
        writer.Bytes(4, change.Context.Span);
        return buffer;
    }

    /// <summary>The size of <see cref="Encode(Message)"/> in bytes.</summary>
    public static int SizeOf(Message message)
    {
        int size = 9 + Varint.SizeOf((ulong)message.Type) + Varint.SizeOf(message.To) + Varint.SizeOf(message.From)
            + Varint.SizeOf(message.Term) + Varint.SizeOf(message.LogTerm) + Varint.SizeOf(message.Index)
            + Varint.SizeOf(message.Commit) + 1 + Varint.SizeOf(message.RejectHint) + BytesSize(message.Context);
        for (int index = 0; index < message.Entries.Count; index++)
        {
            int entry = SizeOf(message.Entries[index]);
            size += 1 + Varint.SizeOf((ulong)entry) + entry;
        }

        int snapshot = message.Snapshot is null ? EmptySnapshot.Length : SizeOf(message.Snapshot);
        return size + 1 + Varint.SizeOf((ulong)snapshot) + snapshot;
    }

    /// <summary>
    /// Writes the same bytes as <see cref="Encode(Message)"/> into a buffer of at least <see cref="SizeOf(Message)"/> bytes.
    /// Returns the number of bytes written.
    /// </summary>
    public static int Write(Span<byte> buffer, Message message) => Write(new Writer(buffer), message);

    /// <summary>Returns the bytes of <see cref="Encode(Message)"/> in pieces, which refer to large payloads in place.</summary>
    internal static IEnumerable<ReadOnlyMemory<byte>> EncodeInPieces(Message message)
    {
        int large = message.Entries.Sum(entry => entry.Data.Length >= LargePayload ? entry.Data.Length : 0), start = 0;
        byte[] rest = GC.AllocateUninitializedArray<byte>(SizeOf(message) - large);
        List<(int Position, ReadOnlyMemory<byte> Payload)> omitted = [];
        Write(new Writer(rest, omitted), message);
        foreach ((int position, ReadOnlyMemory<byte> payload) in omitted)
        {
            yield return rest.AsMemory(start..position);
            yield return payload;
            start = position;
        }

        yield return rest.AsMemory(start);
    }

    private static int Write(Writer writer, Message message)
    {
        writer.Field(1, (ulong)message.Type);
        writer.Field(2, message.To);
        writer.Field(3, message.From);
        writer.Field(4, message.Term);
        writer.Field(5, message.LogTerm);
        writer.Field(6, message.Index);
        for (int index = 0; index < message.Entries.Count; index++)
        {
            Entry entry = message.Entries[index];
            writer.Header(7, SizeOf(entry));
            writer.Entry(entry);
        }

        writer.Field(8, message.Commit);
        if (message.Snapshot is null)
        {
            writer.Header(9, EmptySnapshot.Length);
            writer.Raw(EmptySnapshot);
        }
        else
        {
            writer.Header(9, SizeOf(message.Snapshot));
            writer.Snapshot(message.Snapshot);
        }

        writer.Field(10, message.Reject ? 1UL : 0UL);
        writer.Field(11, message.RejectHint);
        writer.Bytes(12, message.Context.Span);
        return writer.Position;
    }

    /// <summary>
    /// The size of an encoded entry in bytes. The size limit of an append message applies to the sum of its entries' sizes.
    /// </summary>
    public static int SizeOf(in Entry entry) =>
        3 + Varint.SizeOf((ulong)entry.Type) + Varint.SizeOf(entry.Term) + Varint.SizeOf(entry.Index) + BytesSize(entry.Data);

    /// <summary>
    /// Writes an entry into a buffer of at least <see cref="SizeOf(in Entry)"/> bytes. Returns the number of bytes written.
    /// </summary>
    public static int Write(Span<byte> buffer, in Entry entry)
    {
        var writer = new Writer(buffer);
        writer.Entry(entry);
        return writer.Position;
    }

    /// <summary>
    /// Encodes the record with which the write-ahead log marks a snapshot (walpb.Snapshot, spec 01 §4.2). etcd 3.4 writes no
    /// configuration into it.
    /// </summary>
    public static byte[] EncodeSnapshotRecord(ulong index, ulong term, ConfState? state)
    {
        int stateSize = state is null ? 0 : SizeOf(state);
        int size = 2 + Varint.SizeOf(index) + Varint.SizeOf(term)
            + (state is null ? 0 : 1 + Varint.SizeOf((ulong)stateSize) + stateSize);
        var buffer = new byte[size];
        var writer = new Writer(buffer);
        writer.Field(1, index);
        writer.Field(2, term);
        if (state is not null)
        {
            writer.Header(3, stateSize);
            writer.ConfState(state);
        }

        return buffer;
    }

    /// <summary>The empty snapshot that etcd 3.4 and 3.5 write into every message.</summary>
    private static ReadOnlySpan<byte> EmptySnapshot => [0x12, 0x08, 0x0a, 0x02, 0x28, 0x00, 0x10, 0x00, 0x18, 0x00];

    private static int BytesSize(ReadOnlyMemory<byte> bytes) =>
        bytes.Length == 0 ? 0 : 1 + Varint.SizeOf((ulong)bytes.Length) + bytes.Length;

    private static int SizeOf(ConfState state) =>
        2 + IdsSize(state.Voters) + IdsSize(state.Learners) + IdsSize(state.VotersOutgoing) + IdsSize(state.LearnersNext);

    private static int SizeOf(SnapshotMetadata metadata)
    {
        int state = SizeOf(metadata.ConfState);
        return 3 + Varint.SizeOf((ulong)state) + state + Varint.SizeOf(metadata.Index) + Varint.SizeOf(metadata.Term);
    }

    private static int SizeOf(Snapshot snapshot)
    {
        int metadata = SizeOf(snapshot.Metadata);
        return BytesSize(snapshot.Data) + 1 + Varint.SizeOf((ulong)metadata) + metadata;
    }

    private static int IdsSize(IReadOnlyList<ulong> ids)
    {
        int size = 0;
        foreach (ulong id in ids)
        {
            size += 1 + Varint.SizeOf(id);
        }

        return size;
    }

    /// <summary>Writes protobuf fields in order. It does no checks: the callers have computed the exact size before.</summary>
    /// <param name="omitted">If given, it receives the large payloads of entries, which then take no room in the buffer.</param>
    private ref struct Writer(Span<byte> buffer, List<(int Position, ReadOnlyMemory<byte> Payload)>? omitted = null)
    {
        private readonly Span<byte> _buffer = buffer;

        public int Position { get; private set; }

        public void Field(int number, ulong value)
        {
            _buffer[Position++] = (byte)(number << 3);
            Position += Varint.Write(_buffer[Position..], value);
        }

        public void Header(int number, int length)
        {
            _buffer[Position++] = (byte)((number << 3) | 2);
            Position += Varint.Write(_buffer[Position..], (ulong)length);
        }

        public void Bytes(int number, ReadOnlySpan<byte> value)
        {
            if (value.Length > 0)
            {
                Header(number, value.Length);
                Raw(value);
            }
        }

        public void Raw(ReadOnlySpan<byte> value)
        {
            value.CopyTo(_buffer[Position..]);
            Position += value.Length;
        }

        public void Entry(in Entry entry)
        {
            Field(1, (ulong)entry.Type);
            Field(2, entry.Term);
            Field(3, entry.Index);
            if (omitted is not null && entry.Data.Length >= LargePayload)
            {
                Header(4, entry.Data.Length);
                omitted.Add((Position, entry.Data));
            }
            else
            {
                Bytes(4, entry.Data.Span);
            }
        }

        public void ConfState(ConfState state)
        {
            Ids(1, state.Voters);
            Ids(2, state.Learners);
            Ids(3, state.VotersOutgoing);
            Ids(4, state.LearnersNext);
            Field(5, state.AutoLeave ? 1UL : 0UL);
        }

        public void Snapshot(Snapshot snapshot)
        {
            Bytes(1, snapshot.Data.Span);
            Header(2, SizeOf(snapshot.Metadata));
            Header(1, SizeOf(snapshot.Metadata.ConfState));
            ConfState(snapshot.Metadata.ConfState);
            Field(2, snapshot.Metadata.Index);
            Field(3, snapshot.Metadata.Term);
        }

        private void Ids(int number, IReadOnlyList<ulong> ids)
        {
            foreach (ulong id in ids)
            {
                Field(number, id);
            }
        }
    }
}
