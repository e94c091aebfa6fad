using System.Buffers;
using System.Buffers.Binary;
using System.Text;

namespace Quorate.Http.Http2;

/// <summary>
/// Encodes the frames of a connection (RFC 9113 §6) and holds them until they are sent. The caller must hold
/// the connection's lock.
/// </summary>
internal sealed class OutgoingFrameBuffer
{
    private readonly OutputBuffer _output = new();
    private readonly HpackEncoder _encoder = new();

    /// <summary>The number of bytes that wait to be sent.</summary>
    public int Length => _output.Length;

    /// <summary>Whether a DATA or HEADERS frame was written since the last <see cref="WritePingAcknowledgement"/>.</summary>
    public bool HasRespondedSincePing { get; private set; }

    /// <inheritdoc cref="OutputBuffer.Detach"/>
    public ArraySegment<byte> Detach() => _output.Detach();

    /// <inheritdoc cref="HpackEncoder.Limit"/>
    public void LimitHeaderTable(uint size) => _encoder.Limit(size);

    /// <summary>Adds a DATA frame and returns the space for its payload. The caller must write all of it.</summary>
    public Span<byte> AddData(uint streamId, int length) => Add(FrameType.Data, FrameFlags.None, streamId, length);

    /// <summary>Takes back the frame that <see cref="AddData"/> has just added.</summary>
    public void RemoveData(int length) => _output.Remove(Http2Frame.HeaderLength + length);

    /// <summary>Writes an empty DATA frame that ends the stream.</summary>
    public void WriteEndOfBody(uint streamId) => Add(FrameType.Data, FrameFlags.EndStream, streamId, 0);

    /// <summary>Writes the headers of a successful gRPC response.</summary>
    /// <param name="fields">The headers, if they differ from the usual ones; otherwise null.</param>
    public void WriteGrpcHeaders(uint streamId, IReadOnlyList<KeyValuePair<string, string>>? fields)
    {
        if (fields is not null)
        {
            const int Ok = 200;
            var custom = new ArrayBufferWriter<byte>();
            _encoder.Write(custom, Ok, fields);
            Write(FrameType.Headers, FrameFlags.EndHeaders, streamId, custom.WrittenSpan);
            return;
        }

        Span<byte> block = stackalloc byte[HpackEncoder.MaxGrpcSize];
        Write(FrameType.Headers, FrameFlags.EndHeaders, streamId, block[.._encoder.WriteGrpcHead(block)]);
    }

    /// <summary>Writes the trailers of a successful gRPC response, which end the stream.</summary>
    public void WriteGrpcTrailers(uint streamId)
    {
        Span<byte> block = stackalloc byte[HpackEncoder.MaxGrpcSize];
        Write(FrameType.Headers, FrameFlags.EndHeaders | FrameFlags.EndStream, streamId, block[.._encoder.WriteGrpcTail(block)]);
    }

    /// <summary>Writes any header fields, in as many frames as they need.</summary>
    public void WriteFields(uint streamId, int? status, IEnumerable<KeyValuePair<string, string>> fields, bool endsStream)
    {
        var block = new ArrayBufferWriter<byte>();
        _encoder.Write(block, status, fields);
        ReadOnlySpan<byte> left = block.WrittenSpan;
        FrameType type = FrameType.Headers;
        FrameFlags flags = endsStream ? FrameFlags.EndStream : FrameFlags.None;
        while (left.Length > Http2Frame.MaxPayload)
        {
            Write(type, flags, streamId, left[..Http2Frame.MaxPayload]);
            left = left[Http2Frame.MaxPayload..];
            (type, flags) = (FrameType.Continuation, FrameFlags.None);
        }

        Write(type, flags | FrameFlags.EndHeaders, streamId, left);
    }

    public void WriteReset(uint streamId, Http2Error error) =>
        BinaryPrimitives.WriteInt32BigEndian(Add(FrameType.Reset, FrameFlags.None, streamId, sizeof(int)), (int)error);

    /// <param name="streamId">0 for the window of the connection.</param>
    public void WriteWindowUpdate(uint streamId, long count) =>
        BinaryPrimitives.WriteInt32BigEndian(Add(FrameType.WindowUpdate, FrameFlags.None, streamId, sizeof(int)), (int)count);

    public void WriteSettings(ReadOnlySpan<(Http2Setting Key, uint Value)> settings)
    {
        Span<byte> payload = Add(FrameType.Settings, FrameFlags.None, 0, settings.Length * Http2Frame.SettingLength);
        foreach ((Http2Setting key, uint value) in settings)
        {
            BinaryPrimitives.WriteUInt16BigEndian(payload, (ushort)key);
            BinaryPrimitives.WriteUInt32BigEndian(payload[2..], value);
            payload = payload[Http2Frame.SettingLength..];
        }
    }

    public void WriteSettingsAcknowledgement() => Add(FrameType.Settings, FrameFlags.Acknowledge, 0, 0);

    public void WritePing(long payload) =>
        BinaryPrimitives.WriteInt64BigEndian(Add(FrameType.Ping, FrameFlags.None, 0, sizeof(long)), payload);

    public void WritePingAcknowledgement(ReadOnlySpan<byte> payload)
    {
        HasRespondedSincePing = false;
        Write(FrameType.Ping, FrameFlags.Acknowledge, 0, payload);
    }

    public void WriteGoAway(uint lastStreamId, Http2Error error, string reason)
    {
        byte[] text = Encoding.UTF8.GetBytes(reason);
        Span<byte> payload = Add(FrameType.GoAway, FrameFlags.None, 0, 8 + text.Length);
        BinaryPrimitives.WriteUInt32BigEndian(payload, lastStreamId);
        BinaryPrimitives.WriteInt32BigEndian(payload[4..], (int)error);
        text.CopyTo(payload[8..]);
    }

    private void Write(FrameType type, FrameFlags flags, uint streamId, ReadOnlySpan<byte> payload) =>
        payload.CopyTo(Add(type, flags, streamId, payload.Length));

    /// <summary>Writes the header of a frame and returns the space for its payload.</summary>
    private Span<byte> Add(FrameType type, FrameFlags flags, uint streamId, int length)
    {
        HasRespondedSincePing |= type is FrameType.Data or FrameType.Headers;
        Span<byte> frame = _output.Add(Http2Frame.HeaderLength + length);
        BinaryPrimitives.WriteInt32BigEndian(frame, length << 8);
        frame[3] = (byte)type;
        frame[4] = (byte)flags;
        BinaryPrimitives.WriteUInt32BigEndian(frame[5..], streamId);
        return frame[Http2Frame.HeaderLength..];
    }
}
