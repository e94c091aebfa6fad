using System.Buffers;
using System.Buffers.Binary;
using Quorate.Raft.Messages;

namespace Quorate.Server.Peers;

/// <summary>
/// Encodes the stream of append messages (spec 04 §5.3). If an append directly follows the previous one, only its entries are
/// sent. For this, both sides remember the last term and index of the stream.
/// </summary>
internal sealed class AppendStreamCodec
{
    private const byte LinkHeartbeat = 0;
    private const byte Entries = 1;
    private const byte WholeMessage = 2;
    private const int MaxFrame = 512 * 1024 * 1024;

    private ulong _term;
    private ulong _index;

    public static void WriteHeartbeat(IBufferWriter<byte> writer)
    {
        writer.GetSpan(1)[0] = LinkHeartbeat;
        writer.Advance(1);
    }

    public void Write(IBufferWriter<byte> writer, Message message)
    {
        if (_index == message.Index && _term == message.LogTerm && message.LogTerm == message.Term)
        {
            int size = 1 + 8 + 8;
            foreach (Entry entry in message.Entries)
            {
                size += 8 + RaftWire.SizeOf(entry);
            }

            Span<byte> span = writer.GetSpan(size);
            span[0] = Entries;
            BinaryPrimitives.WriteUInt64BigEndian(span[1..], (ulong)message.Entries.Count);
            int position = 9;
            foreach (Entry entry in message.Entries)
            {
                int length = RaftWire.Write(span[(position + 8)..], entry);
                BinaryPrimitives.WriteUInt64BigEndian(span[position..], (ulong)length);
                position += 8 + length;
            }

            BinaryPrimitives.WriteUInt64BigEndian(span[position..], message.Commit);
            writer.Advance(size);
            _index += (ulong)message.Entries.Count;
            return;
        }

        int whole = RaftWire.SizeOf(message);
        Span<byte> frame = writer.GetSpan(9 + whole);
        frame[0] = WholeMessage;
        BinaryPrimitives.WriteUInt64BigEndian(frame[1..], (ulong)whole);
        RaftWire.Write(frame[9..], message);
        writer.Advance(9 + whole);
        SetPosition(message);
    }

    /// <inheritdoc cref="MessageStreamCodec.EncodeInPieces"/>
    /// <remarks>It always encodes the whole message, which a receiver accepts for any append.</remarks>
    public IEnumerable<ReadOnlyMemory<byte>> EncodeInPieces(Message message)
    {
        SetPosition(message);
        return MessageStreamCodec.EncodeInPieces(message).Prepend(new[] { WholeMessage });
    }

    /// <summary>
    /// Reads one frame from the start of the bytes, and removes it. Returns false if the frame is incomplete. The message is null
    /// for a heartbeat of the connection. Throws a <see cref="FormatException"/> if the frame is malformed.
    /// </summary>
    public bool TryRead(ref ReadOnlySequence<byte> bytes, ulong from, ulong to, out Message? message)
    {
        message = null;
        var reader = new SequenceReader<byte>(bytes);
        if (!reader.TryRead(out byte kind))
        {
            return false;
        }

        switch (kind)
        {
            case LinkHeartbeat:
                break;
            case Entries:
                if (!TryReadEntries(ref reader, out Entry[] entries, out ulong commit))
                {
                    return false;
                }

                message = new Message
                {
                    Type = MessageType.App,
                    From = from,
                    To = to,
                    Term = _term,
                    LogTerm = _term,
                    Index = _index,
                    Entries = entries,
                    Commit = commit,
                };
                _index += (ulong)entries.Length;
                break;
            case WholeMessage:
                if (!TryReadLength(ref reader, out int length))
                {
                    return false;
                }

                message = RaftWire.DecodeMessage(reader.UnreadSequence.Slice(0, length).ToArray());
                reader.Advance(length);
                SetPosition(message);
                break;
            default:
                throw new FormatException($"the stream of appends has a frame of kind {kind}");
        }

        bytes = bytes.Slice(reader.Position);
        return true;
    }

    private void SetPosition(Message message)
    {
        _term = message.Term;
        _index = message.Entries.Count > 0 ? message.Entries[^1].Index : message.Index;
    }

    private static bool TryReadEntries(ref SequenceReader<byte> reader, out Entry[] entries, out ulong commit)
    {
        entries = [];
        commit = 0;
        if (!TryReadNumber(ref reader, out ulong count))
        {
            return false;
        }

        // Walk over the entries once without copying, to find the end of the frame. A large frame arrives in pieces, and is
        // copied only when it is complete, into one array for all its entries.
        SequenceReader<byte> start = reader;
        for (ulong number = 0; number < count; number++)
        {
            if (!TryReadLength(ref reader, out int length))
            {
                return false;
            }

            reader.Advance(length);
        }

        int size = CheckLength((ulong)(reader.Consumed - start.Consumed));
        if (!TryReadNumber(ref reader, out commit))
        {
            return false;
        }

        Memory<byte> frame = GC.AllocateUninitializedArray<byte>(size);
        start.TryCopyTo(frame.Span);
        entries = new Entry[count];
        foreach (ref Entry entry in entries.AsSpan())
        {
            int end = 8 + (int)BinaryPrimitives.ReadUInt64BigEndian(frame.Span);
            entry = RaftWire.DecodeEntry(frame[8..end]);
            frame = frame[end..];
        }

        return true;
    }

    /// <summary>
    /// Reads the 8-byte length of the next entry or message. Returns false if the length or that many bytes after it have not
    /// arrived yet.
    /// </summary>
    private static bool TryReadLength(ref SequenceReader<byte> reader, out int length)
    {
        bool isRead = TryReadNumber(ref reader, out ulong number);
        length = CheckLength(number);
        return isRead && reader.Remaining >= length;
    }

    private static int CheckLength(ulong length) =>
        length <= MaxFrame ? (int)length : throw new FormatException($"a frame of {length} bytes is too long");

    private static bool TryReadNumber(ref SequenceReader<byte> reader, out ulong number)
    {
        bool read = reader.TryReadBigEndian(out long value);
        number = (ulong)value;
        return read;
    }
}
