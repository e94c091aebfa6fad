using System.Buffers.Binary;

namespace Quorate.Http.Http2;

/// <summary>A received frame (RFC 9113 §4.1). Its payload points into the input buffer of the connection.</summary>
internal readonly ref struct Http2Frame(FrameType type, FrameFlags flags, uint streamId, ReadOnlySpan<byte> payload)
{
    /// <summary>The size of the header of every frame in bytes.</summary>
    public const int HeaderLength = 9;

    /// <summary>The maximum size of a payload in bytes, in both directions. This is the protocol's default.</summary>
    public const int MaxPayload = 16_384;

    /// <summary>The size of the priority fields of HEADERS and PRIORITY frames in bytes.</summary>
    public const int PriorityLength = 5;

    /// <summary>The size of one setting in a SETTINGS frame in bytes.</summary>
    public const int SettingLength = 6;

    public FrameType Type => type;

    /// <summary>The stream to which the frame belongs; 0 for the connection.</summary>
    public uint StreamId => streamId;

    public ReadOnlySpan<byte> Payload { get; } = payload;

    /// <summary>Reads a stream id or a window increment: 31 bits after a reserved one.</summary>
    public static uint ReadUInt31(ReadOnlySpan<byte> bytes) => BinaryPrimitives.ReadUInt32BigEndian(bytes) & int.MaxValue;

    /// <summary>Throws an <see cref="Http2Exception"/> with FRAME_SIZE_ERROR unless the condition is true.</summary>
    public static void RequireLength(bool isRight)
    {
        if (!isRight)
        {
            throw new Http2Exception(Http2Error.FrameSize, "the frame has a wrong length");
        }
    }

    public bool Has(FrameFlags flag) => (flags & flag) != 0;

    /// <summary>Throws an <see cref="Http2Exception"/> if the frame names a stream.</summary>
    public void RequireConnection()
    {
        if (streamId != 0)
        {
            throw new Http2Exception(Http2Error.Protocol, "the frame belongs to the connection and to no stream");
        }
    }

    /// <summary>Returns the payload of a DATA or HEADERS frame without its padding.</summary>
    public ReadOnlySpan<byte> WithoutPadding()
    {
        if (!Has(FrameFlags.Padded))
        {
            return Payload;
        }

        RequireLength(Payload.Length > 0);
        return Payload.Length > Payload[0]
            ? Payload[1..^Payload[0]]
            : throw new Http2Exception(Http2Error.Protocol, "the padding is longer than the frame");
    }
}
