using System.Buffers;
using System.Buffers.Binary;
using Quorate.Raft.Messages;

namespace Quorate.Server.Peers;

/// <summary>
/// Encodes the general stream of Raft messages, in which each message follows its length in eight bytes (spec 04 §5.2). Appends
/// use it only while their own stream (<see cref="AppendStreamCodec"/>) is not open.
/// </summary>
internal static class MessageStreamCodec
{
    public const int MaxFrame = 512 * 1024 * 1024;

    private static readonly Message s_heartbeat = new() { Type = MessageType.Heartbeat };

    public static void WriteHeartbeat(IBufferWriter<byte> writer) => Write(writer, s_heartbeat);

    public static void Write(IBufferWriter<byte> writer, Message message)
    {
        int size = RaftWire.SizeOf(message);
        Span<byte> span = writer.GetSpan(8 + size);
        BinaryPrimitives.WriteUInt64BigEndian(span, (ulong)size);
        RaftWire.Write(span[8..], message);
        writer.Advance(8 + size);
    }

    /// <summary>Returns the frame of a large message, without copying its large entries.</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> EncodeInPieces(Message message)
    {
        byte[] length = new byte[8];
        BinaryPrimitives.WriteUInt64BigEndian(length, (ulong)RaftWire.SizeOf(message));
        return RaftWire.EncodeInPieces(message).Prepend(length);
    }

    /// <summary>
    /// Reads one message from the start of the bytes, and removes it. Returns false if it is incomplete. The message is null for
    /// a heartbeat of the connection.
    /// </summary>
    public static bool TryRead(ref ReadOnlySequence<byte> bytes, out Message? message)
    {
        message = null;
        var reader = new SequenceReader<byte>(bytes);
        if (!reader.TryReadBigEndian(out long length))
        {
            return false;
        }

        if (length is < 0 or > MaxFrame)
        {
            throw new FormatException($"a frame of {length} bytes is too long");
        }

        if (reader.Remaining < length)
        {
            return false;
        }

        var body = new byte[length];
        reader.TryCopyTo(body);
        message = RaftWire.DecodeMessage(body);
        if (message is { Type: MessageType.Heartbeat, To: 0, From: 0 })
        {
            message = null;
        }

        reader.Advance(length);
        bytes = bytes.Slice(reader.Position);
        return true;
    }
}
