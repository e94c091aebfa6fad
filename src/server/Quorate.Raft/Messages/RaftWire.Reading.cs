namespace Quorate.Raft;

/// <summary>Decoding of raft messages and records.</summary>
public static partial class RaftWire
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
                case 1: type = reader.Varint(); break;
                case 2: term = reader.Varint(); break;
                case 3: index = reader.Varint(); break;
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
                case 1: term = reader.Varint(); break;
                case 2: vote = reader.Varint(); break;
                case 3: commit = reader.Varint(); break;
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
                case 1: reader.Varints(voters); break;
                case 2: reader.Varints(learners); break;
                case 3: reader.Varints(outgoing); break;
                case 4: reader.Varints(next); break;
                case 5: autoLeave = reader.Varint() != 0; break;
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
                case 1: id = reader.Varint(); break;
                case 2: type = reader.Varint(); break;
                case 3: node = reader.Varint(); break;
                case 4: context = reader.Bytes(); break;
                default: reader.Skip(); break;
            }
        }

        return new ConfChange(id, (ConfChangeType)type, node, context);
    }

    public static ConfChangeV2 DecodeConfChangeV2(ReadOnlyMemory<byte> bytes)
    {
        ulong transition = 0;
        List<ConfChangeSingle> changes = [];
        ReadOnlyMemory<byte> context = default;
        var reader = new Reader(bytes);
        while (reader.Next())
        {
            switch (reader.Number)
            {
                case 1: transition = reader.Varint(); break;
                case 2:
                    // A ConfChangeSingle has the fields of a ConfChange without the id, so each field number is one lower.
                    ulong type = 0, node = 0;
                    var single = new Reader(reader.Bytes());
                    while (single.Next())
                    {
                        switch (single.Number)
                        {
                            case 1: type = single.Varint(); break;
                            case 2: node = single.Varint(); break;
                            default: single.Skip(); break;
                        }
                    }

                    changes.Add(new ConfChangeSingle((ConfChangeType)type, node));
                    break;
                case 3: context = reader.Bytes(); break;
                default: reader.Skip(); break;
            }
        }

        return new ConfChangeV2((ConfChangeTransition)transition, changes, context);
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
                case 1: index = reader.Varint(); break;
                case 2: term = reader.Varint(); break;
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
                case 1: type = reader.Varint(); break;
                case 2: to = reader.Varint(); break;
                case 3: from = reader.Varint(); break;
                case 4: term = reader.Varint(); break;
                case 5: logTerm = reader.Varint(); break;
                case 6: index = reader.Varint(); break;
                case 7: (entries ??= []).Add(DecodeEntry(reader.Bytes())); break;
                case 8: commit = reader.Varint(); break;
                case 9: snapshot = DecodeSnapshot(reader.Bytes()); break;
                case 10: reject = reader.Varint(); break;
                case 11: rejectHint = reader.Varint(); break;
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
                case 2: index = reader.Varint(); break;
                case 3: term = reader.Varint(); break;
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

            ulong tag = RawVarint();
            Number = tag >> 3 is > 0 and < (1 << 29) ? (int)(tag >> 3)
                : throw new FormatException($"raft message: illegal tag {tag}");
            _wireType = (int)(tag & 7);
            return true;
        }

        public ulong Varint() => _wireType == 0 ? RawVarint() : throw WrongType();

        public void Varints(List<ulong> into)
        {
            if (_wireType == 0)
            {
                into.Add(RawVarint());
                return;
            }

            var packed = new Reader(Bytes());
            while (packed._position < packed._bytes.Length)
            {
                into.Add(packed.RawVarint());
            }
        }

        public ReadOnlyMemory<byte> Bytes()
        {
            if (_wireType != 2)
            {
                throw WrongType();
            }

            ulong length = RawVarint();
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
                case 0: RawVarint(); break;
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

        private ulong RawVarint()
        {
            ReadOnlySpan<byte> span = _bytes.Span;
            ulong value = 0;
            for (int shift = 0; shift < 70; shift += 7)
            {
                if (_position >= span.Length)
                {
                    throw new FormatException("raft message: unexpected end");
                }

                byte next = span[_position++];
                value |= (ulong)(next & 0x7f) << shift;
                if (next < 0x80)
                {
                    return value;
                }
            }

            throw new FormatException("raft message: a number is too long");
        }

        private readonly FormatException WrongType() => new($"raft message: field {Number} has the wrong wire type {_wireType}");
    }
}
