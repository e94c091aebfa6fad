namespace Quorate.Http.Http2;

/// <summary>Flags of HTTP/2 frames. The meaning of a bit depends on the type of the frame.</summary>
[Flags]
internal enum FrameFlags : byte
{
    None = 0,
    EndStream = 0x1,
    Acknowledge = 0x1,
    EndHeaders = 0x4,
    Padded = 0x8,
    Priority = 0x20,
}
