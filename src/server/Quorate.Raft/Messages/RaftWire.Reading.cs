using Quorate.Protocol.Wire;

namespace Quorate.Raft.Messages;

/// <summary>Decoding of raft messages and records.</summary>
internal static partial class RaftWire
{
    private const int MaxDepth = 8;

    /// <summary>
    /// Decodes a message. Its entries and other payloads refer to the given bytes, which must not change afterwards.
    /// </summary>
    public static Message DecodeMessage(ReadOnlyMemory<byte> bytes) => DecodeMessage(bytes, 0);

    public static Entry DecodeEntry(ReadOnlyMemory<byte> bytes)
    {
        ulong type = 0, term = 0, index = 0;
        ReadOnlyMemory<byte> data = default;
        var reader = new Reader(bytes);
        while (reader.Next())
        {
            switch (reader.Number)
            {
                case 1: type = reader.UInt64(); break;
                case 2: term = reader.UInt64(); break;
                case 3: index = reader.UInt64(); break;
                case 4: data = reader.Bytes(); break;
                default: reader.Skip(); break;
            }
        }

        return new Entry(term, index, (EntryType)type, data);
    }

    public static HardState DecodeHardState(ReadOnlyMemory<byte> bytes)
    {
        ulong term = 0, vote = 0, commit = 0;
        var reader = new Reader(bytes);
        while (reader.Next())
        {
            switch (reader.Number)
            {
                case 1: term = reader.UInt64(); break;
                case 2: vote = reader.UInt64(); break;
                case 3: commit = reader.UInt64(); break;
                default: reader.Skip(); break;
            }
        }

        return new HardState(term, vote, commit);
    }

    public static ConfState DecodeConfState(ReadOnlyMemory<byte> bytes)
    {
        List<ulong> voters = [], learners = [], outgoing = [], next = [];
        bool autoLeave = false;
        var reader = new Reader(bytes);
        while (reader.Next())
        {
            switch (reader.Number)
            {
                case 1: reader.UInt64List(voters); break;
                case 2: reader.UInt64List(learners); break;
                case 3: reader.UInt64List(outgoing); break;
                case 4: reader.UInt64List(next); break;
                case 5: autoLeave = reader.UInt64() != 0; break;
                default: reader.Skip(); break;
            }
        }

        return new ConfState
        {
            Voters = voters,
            Learners = learners,
            VotersOutgoing = outgoing,
            LearnersNext = next,
            AutoLeave = autoLeave,
        };
    }

    public static Snapshot DecodeSnapshot(ReadOnlyMemory<byte> bytes)
    {
        ReadOnlyMemory<byte> data = default;
        SnapshotMetadata metadata = SnapshotMetadata.Empty;
        var reader = new Reader(bytes);
        while (reader.Next())
        {
            switch (reader.Number)
            {
                case 1: data = reader.Bytes(); break;
                case 2: metadata = DecodeMetadata(reader.Bytes()); break;
                default: reader.Skip(); break;
            }
        }

        return new Snapshot(metadata, data);
    }

    public static ConfChange DecodeConfChange(ReadOnlyMemory<byte> bytes)
    {
        ulong id = 0, type = 0, node = 0;
        ReadOnlyMemory<byte> context = default;
        var reader = new Reader(bytes);
        while (reader.Next())
        {
            switch (reader.Number)
            {
                case 1: id = reader.UInt64(); break;
                case 2: type = reader.UInt64(); break;
                case 3: node = reader.UInt64(); break;
                case 4: context = reader.Bytes(); break;
                default: reader.Skip(); break;
            }
        }

        return new ConfChange(id, (ConfChangeType)type, node, context);
    }

    /// <summary>
    /// Returns the changes in an <see cref="EntryType.ConfChangeV2"/> entry, each with the id 0 and the entry's context. Returns
    /// null for the request to leave a joint configuration, which has neither changes nor a transition.
    /// </summary>
    public static IReadOnlyList<ConfChange>? DecodeConfChangeV2(ReadOnlyMemory<byte> bytes)
    {
        ulong transition = 0;
        List<(ConfChangeType Type, ulong NodeId)> changes = [];
        ReadOnlyMemory<byte> context = default;
        var reader = new Reader(bytes);
        while (reader.Next())
        {
            switch (reader.Number)
            {
                case 1: transition = reader.UInt64(); break;
                case 2:
                    // A ConfChangeSingle has the type and node id of a ConfChange, but no id before them, so their field numbers
                    // are one lower.
                    ulong type = 0, node = 0;
                    var single = new Reader(reader.Bytes());
                    while (single.Next())
                    {
                        switch (single.Number)
                        {
                            case 1: type = single.UInt64(); break;
                            case 2: node = single.UInt64(); break;
                            default: single.Skip(); break;
                        }
                    }

                    changes.Add(((ConfChangeType)type, node));
                    break;
                case 3: context = reader.Bytes(); break;
                default: reader.Skip(); break;
            }
        }

        return (int)transition == 0 && changes.Count == 0
            ? null
            : [.. changes.Select(change => new ConfChange(0, change.Type, change.NodeId, context))];
    }

    public static (ulong Index, ulong Term, ConfState? State) DecodeSnapshotRecord(ReadOnlyMemory<byte> bytes)
    {
        ulong index = 0, term = 0;
        ConfState? state = null;
        var reader = new Reader(bytes);
        while (reader.Next())
        {
            switch (reader.Number)
            {
                case 1: index = reader.UInt64(); break;
                case 2: term = reader.UInt64(); break;
                case 3: state = DecodeConfState(reader.Bytes()); break;
                default: reader.Skip(); break;
            }
        }

        return (index, term, state);
    }

    private static Message DecodeMessage(ReadOnlyMemory<byte> bytes, int depth)
    {
        if (depth > MaxDepth)
        {
            throw new FormatException("raft message: nested too deeply");
        }

        ulong type = 0, to = 0, from = 0, term = 0, logTerm = 0, index = 0, commit = 0, reject = 0, rejectHint = 0;
        List<Entry>? entries = null;
        Snapshot? snapshot = null;
        ReadOnlyMemory<byte> context = default;
        var reader = new Reader(bytes);
        while (reader.Next())
        {
            switch (reader.Number)
            {
                case 1: type = reader.UInt64(); break;
                case 2: to = reader.UInt64(); break;
                case 3: from = reader.UInt64(); break;
                case 4: term = reader.UInt64(); break;
                case 5: logTerm = reader.UInt64(); break;
                case 6: index = reader.UInt64(); break;
                case 7: (entries ??= []).Add(DecodeEntry(reader.Bytes())); break;
                case 8: commit = reader.UInt64(); break;
                case 9: snapshot = DecodeSnapshot(reader.Bytes()); break;
                case 10: reject = reader.UInt64(); break;
                case 11: rejectHint = reader.UInt64(); break;
                case 12: context = reader.Bytes(); break;
                default: reader.Skip(); break;
            }
        }

        if (snapshot?.Metadata.Index == 0)
        {
            snapshot = null;
        }

        return new Message
        {
            Type = (MessageType)type,
            To = to,
            From = from,
            Term = term,
            LogTerm = logTerm,
            Index = index,
            Entries = entries ?? (IReadOnlyList<Entry>)[],
            Commit = commit,
            Snapshot = snapshot,
            Reject = reject != 0,
            RejectHint = rejectHint,
            Context = context,
        };
    }

    private static SnapshotMetadata DecodeMetadata(ReadOnlyMemory<byte> bytes)
    {
        ConfState state = ConfState.Empty;
        ulong index = 0, term = 0;
        var reader = new Reader(bytes);
        while (reader.Next())
        {
            switch (reader.Number)
            {
                case 1: state = DecodeConfState(reader.Bytes()); break;
                case 2: index = reader.UInt64(); break;
                case 3: term = reader.UInt64(); break;
                default: reader.Skip(); break;
            }
        }

        return new SnapshotMetadata(index, term, state);
    }

    /// <summary>Reads protobuf fields in the order in which they arrive.</summary>
    private ref struct Reader(ReadOnlyMemory<byte> bytes)
    {
        private readonly ReadOnlyMemory<byte> _bytes = bytes;
        private int _position;
        private int _wireType;

        public int Number { get; private set; }

        public bool Next()
        {
            if (_position >= _bytes.Length)
            {
                return false;
            }

            ulong tag = ReadVarint();
            Number = tag >> 3 is > 0 and < (1 << 29)
                ? (int)(tag >> 3)
                : throw new FormatException($"raft message: illegal tag {tag}");
            _wireType = (int)(tag & 7);
            return true;
        }

        public ulong UInt64() => _wireType == 0 ? ReadVarint() : throw WrongType();

        public void UInt64List(List<ulong> into)
        {
            if (_wireType == 0)
            {
                into.Add(ReadVarint());
                return;
            }

            var packed = new Reader(Bytes());
            while (packed._position < packed._bytes.Length)
            {
                into.Add(packed.ReadVarint());
            }
        }

        public ReadOnlyMemory<byte> Bytes()
        {
            if (_wireType != 2)
            {
                throw WrongType();
            }

            ulong length = ReadVarint();
            if (length > (ulong)(_bytes.Length - _position))
            {
                throw new FormatException("raft message: unexpected end");
            }

            ReadOnlyMemory<byte> value = _bytes.Slice(_position, (int)length);
            _position += (int)length;
            return value;
        }

        public void Skip()
        {
            switch (_wireType)
            {
                case 0: ReadVarint(); break;
                case 1: Advance(8); break;
                case 2: Bytes(); break;
                case 5: Advance(4); break;
                default: throw WrongType();
            }
        }

        private void Advance(int count)
        {
            if (count > _bytes.Length - _position)
            {
                throw new FormatException("raft message: unexpected end");
            }

            _position += count;
        }

        private ulong ReadVarint()
        {
            int start = _position;
            if (Varint.TryRead(_bytes.Span, ref _position, out ulong value))
            {
                return value;
            }

            throw new FormatException(
                _position - start < Varint.MaxSize ? "raft message: unexpected end" : "raft message: a number is too long");
        }

        private readonly FormatException WrongType() => new($"raft message: field {Number} has the wrong wire type {_wireType}");
    }
}
